<?php

/** Tests the orders of presale codes, whose visits all have one name in a sale. */

declare(strict_types=1);

const CODE_VISIT = '7K3M-9QXA-B2CD.s1799447033000000';
const WITH_CODE = 'admitted; visit=' . CODE_VISIT;
const ONE_PER_CODE = 'YOU CAN PLACE ONE ORDER PER CODE.';

test('one order per code in each sale', $checkouts, function (string $checkout): void {
    $call = new Call(WITH_CODE);
    same([$call->serve($checkout, 'processing'), $call->headers], ['processing', ['Ticketing-End: ' . CODE_VISIT]]);
    $seeFirst = ONE_PER_CODE . ' <a href="/order-received/1">SEE YOUR ORDER.</a>';
    same((new Call(WITH_CODE, $call->session))->serve($checkout, 'processing'), $seeFirst);
    $otherDevice = new Call(WITH_CODE);
    same([$otherDevice->serve($checkout, 'processing'), $otherDevice->headers], [ONE_PER_CODE, $call->headers]);
    same(receipt(WITH_CODE), $call->headers);

    $nextPresale = WITH_CODE . '1';
    foreach ([$nextPresale, ADMITTED] as $entry) {
        same((new Call($entry, $call->session))->serve($checkout, 'processing'), 'processing');
    }
});

test('a dead order does not use up a code, and is held if it is paid', $waysToOrder, function (string $checkout): void {
    foreach (['failed', 'cancelled', 'trash'] as $status) {
        Shop::reset();
        (new Call(WITH_CODE))->serve($checkout, 'at the bank');
        (new Call('open', null))->pay(wc_get_order(1), $status);
        same((new Call(WITH_CODE))->serve($checkout, 'charged'), 'processing');
        (new Call('open', null))->pay(wc_get_order(1), 'charged');
        same(Shop::$delivered, [2 => true]);
    }
});

test('a failed order that is paid later uses up its code', $checkouts, function (string $checkout): void {
    (new Call(WITH_CODE))->serve($checkout, 'failed');
    (new Call('open', null))->pay(wc_get_order(1), 'charged');
    same((new Call(WITH_CODE))->serve($checkout, 'charged'), ONE_PER_CODE);
    same(Shop::placed(), ['processing']);
});

test('the claim of a code outlasts that of a visit', $checkouts, function (string $checkout): void {
    $orderAfter = function (int $seconds) use ($checkout): string {
        Shop::$now += $seconds;
        (new Call(null))->run('woocommerce_cleanup_sessions');
        return (new Call(WITH_CODE))->serve($checkout, 'charged');
    };
    same($orderAfter(0), 'processing');
    same($orderAfter(Ticketing\Gate\CLAIM_SECONDS + 1), ONE_PER_CODE);
    same($orderAfter(Ticketing\Gate\CODE_CLAIM_SECONDS), 'processing');
});
