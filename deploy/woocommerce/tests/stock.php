<?php

/** Tests that a seat counts exactly once on its way from a hold to the stock. run.php includes this file. */

declare(strict_types=1);

const SEAT = 7;
const PARKING = 8;

/** Returns a pending order that holds seats, in a shop without a gate. */
function hold_seats(Holds $holds, int $quantity): WC_Order
{
    $order = (new Call(null))->classic('at the bank');
    $holds->saveStatus($order, 'pending');
    $holds->add($order, SEAT, $quantity);
    return $order;
}

function held(int $product = SEAT): int
{
    return wc_get_held_stock_quantity(new WC_Product_Simple($product));
}

function admin_notices(bool $staff = true): string
{
    $call = new Call(null);
    $call->staff = $staff;
    ob_start();
    $call->run('admin_notices');
    return ob_get_clean();
}

$stores = ['posts', 'orders'];

test('a settled order holds its seat until it takes the stock', $stores, function (string $store): void {
    $holds = new Holds($store);
    foreach (['processing', 'completed', 'on-hold'] as $status) {
        $order = hold_seats($holds, 1);
        Shop::$now += 600; // at the bank
        same(held(), 1);
        $holds->saveStatus($order, $status);
        same([held(), held(PARKING)], [1, 0]);
        $holds->take($order, SEAT, 1);
        same(held(), 0);
    }
});

test('an order that gives up its seat does not hold it', $stores, function (string $store): void {
    $holds = new Holds($store);
    foreach (['refunded', 'cancelled', 'failed', 'trash'] as $status) {
        $order = hold_seats($holds, 1);
        $holds->saveStatus($order, 'processing');
        $holds->saveStatus($order, $status);
        same(held(), 0);
    }
});

test('an item takes only its own part of the holds', $stores, function (string $store): void {
    $holds = new Holds($store);
    hold_seats($holds, 4);
    $order = hold_seats($holds, 3);
    $holds->add($order, PARKING, 2);
    $holds->saveStatus($order, 'processing');
    $holds->take($order, SEAT, 2);
    same([held(), held(PARKING)], [5, 2]);
    $holds->take($order, SEAT, 1);
    same(held(), 4);
    $holds->take($order, SEAT, 1); // staff have added it
    same(held(), 4);
});

test('a hold that is left over after the payment soon stops counting', $stores, function (string $store): void {
    $holds = new Holds($store);
    $holds->saveStatus(hold_seats($holds, 1), 'processing');
    Shop::$now += 29;
    same(held(), 1);
    Shop::$now += 1;
    same(held(), 0);
});

test('the statuses of an extension still count', $stores, function (string $store): void {
    $holds = new Holds($store);
    $holds->query = str_replace("'wc-pending' )", "'wc-pending','wc-deposit')", $holds->query);
    $holds->saveStatus(hold_seats($holds, 1), 'deposit');
    $holds->saveStatus(hold_seats($holds, 2), 'processing');
    same([held(), admin_notices()], [3, '']);
});

test('staff are told if the filter no longer applies', ['respelled', 'no hook'], function (string $change): void {
    $holds = new Holds('orders');
    hold_seats($holds, 1);
    same(admin_notices(), '');
    if ($change === 'respelled') {
        $holds->query = preg_replace('/IN \(.*\)/', "= 'wc-pending'", $holds->query);
    } else {
        $holds->isFiltered = false;
    }
    same(held(), 1);
    same(str_contains(admin_notices(), 'SELLING THE LAST SEAT TWICE'), true);
    same(admin_notices(staff: false), '');
    $holds->manageStock = 'no';
    same(admin_notices(), '');
});
