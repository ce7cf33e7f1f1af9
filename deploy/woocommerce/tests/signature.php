<?php

/** Tests a shop that has a key. Part of run.php. The shared test vectors are run by deploy/gate/e2e. */

declare(strict_types=1);

const KEY = 'd9bb30cce154d3640795e4714b75eef6e14dcf62219b76967d0b481daebc8b61';
const STRANGERS = ['no header', 'no signature', 'forged', 'expired', 'another gate', 'another entry'];

function sign(string $entry, int $age = 0, string $key = KEY): string
{
    $time = Shop::$now - $age;
    return "$time " . hash_hmac('sha256', "$time $entry", $key);
}

function through_gate(string $entry, ?Session $session = new Session()): Call
{
    return new Call($entry, $session, sign($entry));
}

/** Returns a request of one of STRANGERS. */
function around_gate(string $kind, ?Session $session = new Session()): Call
{
    $signature = match ($kind) {
        'no header', 'no signature' => '',
        'forged' => Shop::$now . ' ' . str_repeat('0', 64),
        'expired' => sign('staff', Ticketing\Gate\WINDOW_SECONDS + 1),
        'another gate' => sign('staff', 0, strrev(KEY)),
        'another entry' => sign('open'),
    };
    return new Call($kind === 'no header' ? null : 'staff', $session, $signature);
}

function admin_notice(Call $call, bool $isStaff = true): string
{
    $call->staff = $isStaff;
    $isOfSignature = fn (array $hook): bool => is_array($hook[0]);
    $call->hooks['admin_notices'] = array_filter($call->hooks['admin_notices'], $isOfSignature);
    ob_start();
    $call->run('admin_notices');
    return ob_get_clean();
}

test('with a key, a stranger finds no way to order', STRANGERS, function (string $kind): void {
    Shop::$key = KEY;
    same(around_gate($kind)->run('woocommerce_add_to_cart_validation', true), false);
    same($_SERVER['HTTP_TICKETING_ENTRY'], 'open');
    foreach (['classic', 'block', 'express', 'payForm', 'payRoute'] as $way) {
        $draft = str_starts_with($way, 'pay') ? [draft()] : [];
        $call = around_gate($kind);
        same(str_ends_with($call->serve($way, 'charged', ...$draft), NO_TURN), true);
        same(count($call->log), 1);
    }
    same(Shop::placed(), []);
});

test('with a key, the order of a stranger without a session is held', STRANGERS, function (string $kind): void {
    Shop::$key = KEY;
    foreach (['charged', 'processing', 'completed'] as $outcome) {
        $call = around_gate($kind, null);
        same($call->serve('express', $outcome), 'on-hold');
        same(count($call->log), 1);
        same(around_gate($kind, null)->serve('express', $outcome, draft()), 'on-hold');
    }
    $unpaid = around_gate($kind, null)->express('at the bank');
    same(stripos(Ticketing\Gate\void_reason($unpaid), 'signature') !== false, true);
    same(through_gate('open')->serve('payRoute', 'charged', $unpaid), VOID_ORDER);
    same(through_gate('open', null)->pay($unpaid, 'charged')->status, 'on-hold');
    same(Shop::$delivered, []);
});

test('with a key, the entry of a signed request counts', $waysToOrder, function (string $way): void {
    Shop::$key = KEY;
    foreach ([ADMITTED, 'staff', 'guest', 'off'] as $entry) {
        $call = through_gate($entry);
        same([$call->serve($way, 'charged'), $call->log], ['processing', []]);
    }
    same(str_ends_with(through_gate(ADMITTED)->serve($way, 'charged'), ONE_ORDER), true);
    same(str_ends_with(through_gate('open')->serve($way, 'charged'), NO_TURN), true);
});

test('with a key, webhooks work', $checkouts, function (string $checkout): void {
    Shop::$key = KEY;
    through_gate(ADMITTED)->serve($checkout, 'at the bank');
    through_gate('guest')->serve($checkout, 'at the bank');
    $webhook = through_gate('open', null);
    same([$webhook->pay(wc_get_order(1), 'charged')->status, $webhook->headers], ['processing', ENDED]);
    $direct = around_gate('no header', null);
    same([$direct->pay(wc_get_order(2), 'charged')->status, $direct->log], ['processing', []]);
    same(through_gate('open', null)->serve('express', 'charged'), 'processing');
});

$unsignedOrders = ['staff', 'cron', 'scheduler', 'WP-CLI', 'renewal', 'part'];
test("with a key, the shop's own orders need no gate", $unsignedOrders, function (string $kind): void {
    Shop::$key = KEY;
    $call = around_gate('no header', null);
    $order = new WC_Order('pending');
    match ($kind) {
        'staff' => $call->staff = true,
        'cron' => $call->cron = true,
        'scheduler' => $call->run('action_scheduler_before_execute'),
        'WP-CLI' => $call->sapi = 'cli',
        'renewal' => $order->createdVia = 'subscription',
        'part' => $order->parent = 1,
    };
    same([$call->serve('express', 'charged', $order), $call->log], ['processing', []]);
});

test('a key on trial only reports', STRANGERS, function (string $kind): void {
    Shop::$key = 'try:' . KEY;
    foreach ([['classic', new Session()], ['block', new Session()], ['express', null]] as [$way, $session]) {
        $call = around_gate($kind, $session);
        same([$call->serve($way, 'charged'), count($call->log)], ['processing', 1]);
        same(str_starts_with($call->log[0], 'Ticketing gate would refuse an order'), true);
    }
    same(str_contains(admin_notice(around_gate($kind)), 'WOULD REFUSE BUYERS'), true);
});

test('without a key, nobody orders', [null, false, '', " \n"], function (string|false|null $key): void {
    Shop::$key = $key;
    foreach (['forged', 'no header', 'signed'] as $kind) {
        $call = $kind === 'signed' ? through_gate('staff') : around_gate($kind);
        same($call->serve('classic', 'charged'), NO_TURN);
        foreach ([$call->log[0], admin_notice($call)] as $text) {
            same(preg_match('/IS NOT SET.*WP-CONFIG.*GATE SHOP-KEY.*SET IT TO OFF/', $text), 1);
        }
        same(admin_notice($call, false), '');
    }
    same(Shop::placed(), []);
});

test('the key off verifies nothing', ['off', " 'OFF'\n"], function (string $key): void {
    Shop::$key = $key;
    $call = around_gate('forged');
    $_GET = ['ticketing-check' => 'A'];
    $call->run('plugins_loaded');
    same($call->headers, ['Ticketing-Plugin: entry']);
    same([$call->serve('classic', 'charged'), $call->log, admin_notice($call)], ['processing', [], '']);
});

test('wp-admin names a key that is defined after the plugin has loaded', [KEY], function (string $key): void {
    Shop::$key = null;
    $call = through_gate('staff');
    Shop::$key = $key;
    same($call->serve('classic', 'charged'), NO_TURN);
    same(str_contains(admin_notice($call), 'TOO LATE'), true);
    same(admin_notice($call, false), '');
});

test('the log names the client and the path, but no query', ['no header'], function (string $kind): void {
    Shop::$key = KEY;
    $call = around_gate($kind);
    $_SERVER['REMOTE_ADDR'] = '192.0.2.7';
    $_SERVER['REQUEST_URI'] = "/pay/\n\xff?key=secret";
    $call->serve('classic', 'charged');
    same(strstr($call->log[0], '{'), '{"client":"192.0.2.7","path":"/pay/\n\ufffd"}');
});

$cures = [
    'no header' => [KEY, 'missing', 'SET TICKETING_SHOP_KEY TO OFF'],
    'another gate' => [KEY, 'wrong', 'TICKETING GATE SHOP-KEY'],
    'expired' => [KEY, 'stale', 'SET THE CLOCKS'],
    'forged' => [KEY . '0', 'wrong', 'MALFORMED'],
];
test('the log and wp-admin name the cure', array_keys($cures), function (string $kind) use ($cures): void {
    [Shop::$key, $verdict, $cure] = $cures[$kind];
    $call = around_gate($kind);
    $call->serve('classic', 'charged');
    same(str_starts_with($call->log[0], "Ticketing gate refuses an order, because its signature is $verdict."), true);
    foreach ([$call->log[0], admin_notice($call)] as $text) {
        same([str_contains($text, $cure), stripos($text, KEY)], [true, false]);
    }
    same(admin_notice($call, false), '');
    Shop::$key = KEY;
    same(admin_notice(through_gate('open')), '');
});

test("a stranger's GETs leave no line in the log", ['GET', 'HEAD'], function (string $method): void {
    Shop::$key = KEY;
    $call = around_gate('forged');
    $_SERVER['REQUEST_METHOD'] = $method;
    same($call->run('woocommerce_add_to_cart_validation', true), false);
    same([$call->serve('block', 'charged'), $call->log], [NO_TURN, []]);
});

test('only the site check is told the verdict', ['no header'], function (string $kind): void {
    Shop::$key = KEY;
    $headers = function (Call $call, array $query): array {
        $_GET = $query;
        $call->run('plugins_loaded');
        return $call->headers;
    };
    $query = ['ticketing-check' => 'A'];
    same($headers(around_gate($kind), $query), ['Ticketing-Plugin: no-entry', 'Ticketing-Verdict: missing refused']);
    same($headers(through_gate('open'), $query), ['Ticketing-Plugin: entry', 'Ticketing-Verdict: valid accepted']);
    same($headers(around_gate($kind), []), []);
});
