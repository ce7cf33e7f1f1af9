<?php

/** The part of run.php that tries entries and routes which almost match. */

declare(strict_types=1);

/**
 * Returns the texts that a loose comparison would take for a valid one.
 *
 * @return list<string>
 */
function near(string $valid): array
{
    return [
        substr($valid, 0, -1), substr($valid, 1), strtoupper($valid), ucfirst($valid),
        "{$valid}x", "x$valid", "$valid;", "$valid, open", "open, $valid", "$valid\n",
    ];
}

$similarEntries = [
    ...near('staff'), ...near('guest'), ...near('off'), '0',
    'x' . ADMITTED, "open\n" . ADMITTED, ucfirst(ADMITTED), ADMITTED . ', open', ADMITTED . ' x', ADMITTED . '/',
    'admitted;visit=' . VISIT, 'admitted; visits=' . VISIT, 'admitted; visit=;',
    'admitted; visit=' . str_repeat('1', 65),
];
test('an entry that almost matches gives no turn', $similarEntries, function (string $entry): void {
    foreach (['classic', 'block'] as $checkout) {
        same((new Call($entry))->serve($checkout, 'processing'), NO_TURN);
    }
    same(Shop::$orders, []);
});

test('a further field does not change the visit', ['; room=rock', ';'], function (string $field): void {
    same((new Call(ADMITTED . $field))->serve('classic', 'processing'), 'processing');
    same((new Call(ADMITTED))->serve('classic', 'processing'), ONE_ORDER);
});

$similarRoutes = [
    '/wc/v3/orders-hook', '/wc/v3/ordersx/1', '/wc/v3/order', '/wc/v3/payments/orders', '/wc/v/orders', '/wc/orders',
    '/wc/v3x/orders', '/wcx/v3/orders', '/hook/wc/v3/orders/1', '/wc-analyticsx/orders',
];
test('a webhook on a route like that of orders delivers nothing', $similarRoutes, function (string $route): void {
    (new Call(ADMITTED))->serve('classic', 'cancelled');
    notify('charged');
    same([staff($route)->pay(wc_get_order(1), 'completed')->status, Shop::$delivered], ['on-hold', []]);
});

test('an order that almost is a renewal needs a turn', near('subscription'), function (string $via): void {
    $order = new WC_Order('pending');
    $order->createdVia = $via;
    same(str_ends_with((new Call('open'))->serve('express', 'charged', $order), NO_TURN), true);
});
