<?php

/** The part of run.php that tests what happens to an order after its cancellation. */

declare(strict_types=1);

// phpcs:disable PSR1.Methods.CamelCapsMethodName

const MONEY = ['charged', 'processing', 'completed', 'on-hold', 'status-of-an-extension'];
const NOTICES = [...MONEY, 'pending', 'failed', 'checkout-draft', 'refunded', 'cancelled'];

/** Applies a provider's notice to the first order, and returns its saved status. */
function notify(string $notice, ?WC_Order $order = null): string
{
    (new Call('open', null))->pay($order ?? wc_get_order(1), $notice);
    return wc_get_order(1)->status;
}

function staff(string $restRoute = ''): Call
{
    $call = new Call('open', null);
    $call->staff = true;
    $GLOBALS['wp']->query_vars['rest_route'] = $restRoute;
    return $call;
}

function expire_claims(): void
{
    Shop::$now += Ticketing\Gate\CLAIM_SECONDS + 1;
    (new Call(null))->run('woocommerce_cleanup_sessions');
}

test('no three notices deliver or reopen a cancelled order', NOTICES, function (string $first): void {
    foreach (NOTICES as $second) {
        foreach (NOTICES as $third) {
            Shop::reset();
            (new Call(ADMITTED))->serve('classic', 'cancelled');
            foreach ([$first, $second, $third] as $notice) {
                same(array_diff([notify($notice)], ['cancelled', 'on-hold', 'refunded']), []);
            }
            same(Shop::$delivered, []);
        }
    }
});

test('late money holds every order from the room', $waysToOrder, function (string $checkout): void {
    foreach ([ADMITTED, 'guest', 'staff'] as $entry) {
        foreach (MONEY as $notice) {
            Shop::reset();
            (new Call($entry))->serve($checkout, 'cancelled');
            same([notify($notice), Shop::$delivered], ['on-hold', []]);
        }
    }
});

test("other orders follow WooCommerce's rules", [null, 'off'], function (?string $entry): void {
    (new Call($entry))->serve('classic', 'cancelled');
    same([notify('failed'), notify('cancelled'), notify('charged')], ['failed', 'cancelled', 'processing']);
});

test('a notice in progress sees the cancellation', [...MONEY, 'failed'], function (string $notice): void {
    (new Call(ADMITTED))->serve('classic', 'at the bank');
    $loadedEarlier = wc_get_order(1);
    staff()->pay(wc_get_order(1), 'cancelled');
    same([notify($notice, $loadedEarlier), Shop::$delivered], [$notice === 'failed' ? 'cancelled' : 'on-hold', []]);
});

test('a cancellation that the plugin has not seen counts', ['cancelled', 'trash'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'at the bank');
    $withoutPlugin = new Call(null);
    $withoutPlugin->hooks = [];
    $withoutPlugin->pay(wc_get_order(1), $status);
    same([notify('failed'), notify('processing'), Shop::$delivered], [$status, 'on-hold', []]);
});

test('a cancellation outlasts its claim', ['cancelled', 'on-hold', 'refunded'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify($status);
    expire_claims();
    notify('charged');
    same([notify('completed'), Shop::$delivered], ['on-hold', []]);
});

test('a repeated notice does not deliver again after a cancellation', MONEY, function (string $notice): void {
    (new Call(ADMITTED))->serve('classic', 'charged');
    staff()->pay(wc_get_order(1), 'cancelled');
    Shop::$delivered = [];
    same([notify($notice), Shop::$delivered], ['on-hold', []]);
});

test("PayPal's capture holds a cancelled order once", ['at the bank', 'charged'], function (string $outcome): void {
    (new Call(ADMITTED))->serve('classic', $outcome);
    notify('cancelled');
    (new Call('open', null))->run(Ticketing\Gate\PAYPAL_CAPTURE_HOOK, wc_get_order(1));
    same(Shop::placed(), [$outcome === 'charged' ? 'cancelled' : 'on-hold']);
});

test('a failure ends a hold unless money has arrived', ['on-hold', 'charged'], function (string $notice): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify($notice);
    same(notify('failed'), $notice === 'charged' ? 'on-hold' : 'cancelled');
});

test('staff reopen a cancelled order', ['pending', 'on-hold', 'processing'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify('failed');
    same([staff()->pay(wc_get_order(1), $status)->status, notify('charged')], [$status, 'processing']);
});

test('staff reopen an order that was held', ['pending', 'processing'], function (string $status): void {
    foreach (['on-hold', 'failed'] as $lastNotice) {
        Shop::reset();
        (new Call(ADMITTED))->serve('classic', 'cancelled');
        notify('on-hold');
        notify($lastNotice);
        same([staff()->pay(wc_get_order(1), $status)->status, notify('charged')], [$status, 'processing']);
    }
});

test('a held order stays held when staff restore it', ['trash'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify('charged');
    staff()->pay(wc_get_order(1), $status);
    staff()->pay(wc_get_order(1), 'on-hold');
    same([notify('charged'), Shop::$delivered], ['on-hold', []]);
});

test('staff reopen a held order that they have restored', ['pending', 'processing'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify('on-hold');
    staff()->pay(wc_get_order(1), 'trash');
    staff()->pay(wc_get_order(1), 'on-hold');
    same([staff()->pay(wc_get_order(1), $status)->status, notify('charged')], [$status, 'processing']);
});

test('a webhook that runs as an administrator reopens nothing', MONEY, function (string $notice): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    $send = fn (string $outcome): string => staff('/wc/v3/payments/webhook')->pay(wc_get_order(1), $outcome)->status;
    same([$send('failed'), $send($notice), $send($notice), Shop::$delivered], ['cancelled', 'on-hold', 'on-hold', []]);
});

$staffRoutes = ['', '/wc/v3/orders/1', '/wc/v2/orders/batch'];
test("late money in staff's request is held until they deliver", $staffRoutes, function (string $route): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    same(staff($route)->pay(wc_get_order(1), 'charged')->status, 'on-hold');
    $call = staff($route);
    same($call->pay(wc_get_order(1), 'charged')->status, 'on-hold');
    same($call->pay(wc_get_order(1), 'completed')->status, 'completed');
});

test("a gateway's bulk check in wp-admin reopens nothing", ['processing', 'failed'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    $call = staff();
    $call->run('woocommerce_pre_payment_complete', 2, 'charge 2');
    same($call->pay(wc_get_order(1), $status)->status, $status === 'failed' ? 'cancelled' : 'on-hold');
});

test("late money in staff's request is held after the claims expire", ['charged'], function (string $notice): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify($notice);
    expire_claims();
    same([staff()->pay(wc_get_order(1), $notice)->status, Shop::$delivered], ['on-hold', []]);
});

test('staff reopen a held order after the claims expire', ['pending', 'processing'], function (string $status): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify('on-hold');
    expire_claims();
    same([staff()->pay(wc_get_order(1), $status)->status, notify('charged')], [$status, 'processing']);
});

test("staff's capture delivers a held order that was never cancelled", ['charged'], function (string $capture): void {
    replace_first('failed');
    same(notify('on-hold'), 'on-hold');
    expire_claims();
    same(staff()->pay(wc_get_order(1), $capture)->status, 'processing');
});

$noticeHooks = ['wp', 'woocommerce_api_request', 'action_scheduler_before_execute'];
test('a notice with the cookies of staff reopens nothing', $noticeHooks, function (string $hook): void {
    (new Call('staff'))->serve('classic', 'cancelled');
    $call = staff();
    $call->run($hook);
    same($call->pay(wc_get_order(1), 'processing')->status, 'on-hold');
    same($call->pay(wc_get_order(1), 'charged')->status, 'on-hold');
});

test('a held order takes stock only when staff deliver it', ['cancelled'], function (string $status): void {
    $item = new class () {
        public function get_order_id(): int
        {
            return 1;
        }
    };
    $takesStock = fn (bool $otherwise): array => [
        staff()->run('woocommerce_payment_complete_reduce_order_stock', $otherwise, 1),
        staff()->run('woocommerce_can_reduce_order_stock', $otherwise, wc_get_order(1)),
        !staff()->run('woocommerce_prevent_adjust_line_item_product_stock', !$otherwise, $item),
    ];
    (new Call(ADMITTED))->serve('classic', $status);
    notify('charged');
    same($takesStock(true), [false, false, false]);
    same(staff()->pay(wc_get_order(1), 'processing')->status, 'processing');
    same([$takesStock(true), $takesStock(false)], [[true, true, true], [false, false, false]]);
});
