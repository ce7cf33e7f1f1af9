<?php

/**
 * Verifies the gate's signature of Ticketing-Entry. An order check gets the entry from Ticketing\Signature\entry().
 *
 * Define the constant TICKETING_SHOP_KEY, and then require this file, before any output. Without a key, it refuses
 * every entry, and with "off" it does nothing. It needs PHP 7.4. The manual is docs/ORDERS.md in Ticketing.
 *
 * Composer does not load this file, because it would refuse every entry in a shop that has no gate.
 *
 * Loading this file also corrects $_SERVER['HTTP_TICKETING_ENTRY']. No script can change what getallheaders, getenv
 * and filter_input return, so those and PSR-7's headers stay unverified.
 */

declare(strict_types=1);

namespace Ticketing\Signature;

// The shared part begins. Its source is php/signature.php in Ticketing, and the WooCommerce plugin has a copy.

/** A signature's time may differ this much from the shop's clock, in either direction. */
const WINDOW_SECONDS = 300;
const KEY = '/^[0-9a-f]{64}$/D';
const TIME = '/^[0-9]{1,12}$/D';
/** Some files of variables keep the quotes around a value. */
const PADDING = " \t\n\r\0\x0B\"'";
/** Keeps a client's text on one line of the log. */
const LOG_JSON = JSON_UNESCAPED_SLASHES | JSON_INVALID_UTF8_SUBSTITUTE;

/** @return 'missing'|'wrong'|'stale'|'valid' */
function judge(string $key, string $signature, string $entry): string
{
    if ($signature === '') {
        return 'missing';
    }
    $words = explode(' ', $signature);
    $signedAt = array_shift($words);
    if (preg_match(KEY, $key) !== 1 || preg_match(TIME, $signedAt) !== 1) {
        return 'wrong';
    }
    $expected = hash_hmac('sha256', "$signedAt $entry", $key);
    $matches = array_filter($words, fn (string $word): bool => hash_equals($expected, $word));
    if ($matches === []) {
        return 'wrong';
    }
    $age = time() - (int) $signedAt;
    return abs($age) > WINDOW_SECONDS ? 'stale' : 'valid';
}

// The shared part ends.

/** Marks a request in $_SERVER, which a worker process renews for each. */
const REPORTED = 'TICKETING_SIGNATURE_REPORTED';
/** Keeps the entry as it came in $_SERVER, until the key is defined. */
const WITHHELD = 'TICKETING_SIGNATURE_WITHHELD';
const MAX_LOGGED_PATH_BYTES = 200;
const CURES = [
    'missing' => 'Run the site check. If the gate is gone, set TICKETING_SHOP_KEY to off.',
    'wrong' => 'Set TICKETING_SHOP_KEY to the output of: ticketing gate shop-key.',
    'stale' => 'Set the clocks of the gate and the shop.',
];
const MALFORMED = 'TICKETING_SHOP_KEY is missing or malformed: it needs 64 hexadecimal digits, or off.';

/**
 * Returns the verified entry: "open" unless the gate has signed it. With "off" or "try:", it returns the
 * header as it came, or "" if there is none.
 */
function entry(): string
{
    if (isset($_SERVER[WITHHELD])) {
        $_SERVER['HTTP_TICKETING_ENTRY'] = $_SERVER[WITHHELD];
        unset($_SERVER[WITHHELD]);
    }
    verify(setting());
    return (string) ($_SERVER['HTTP_TICKETING_ENTRY'] ?? '');
}

function setting(): string
{
    return defined('TICKETING_SHOP_KEY') ? (string) constant('TICKETING_SHOP_KEY') : '';
}

/** Verifies the request. A key that starts with "try:" only reports. */
function verify(string $setting): void
{
    $setting = strtolower(trim($setting, PADDING));
    if ($setting === 'off') {
        return;
    }
    // No key has these letters, so a slip beside them does not close the shop.
    $isTrial = strpos($setting, 'try') !== false;
    $key = ltrim((string) preg_replace('/^try:/', '', $setting), PADDING);

    $signature = (string) ($_SERVER['HTTP_TICKETING_SIGNATURE'] ?? '');
    $entry = (string) ($_SERVER['HTTP_TICKETING_ENTRY'] ?? '');
    $verdict = judge($key, $signature, $entry);
    $isRefused = $verdict !== 'valid' && !$isTrial;
    if ($isRefused) {
        $_SERVER['HTTP_TICKETING_ENTRY'] = 'open';
    }
    // Only the first verdict is on the entry as it came.
    if (!isset($_SERVER[REPORTED])) {
        $_SERVER[REPORTED] = 'yes';
        report($key, $verdict, $isRefused);
    }
}

/** Tells the log and the site check. */
function report(string $key, string $verdict, bool $isRefused): void
{
    // Crawlers would fill the log with their GETs. A script on the command line has no method.
    if ($verdict !== 'valid' && !in_array($_SERVER['REQUEST_METHOD'] ?? 'GET', ['GET', 'HEAD'], true)) {
        $action = $isRefused ? 'refuses' : 'would refuse';
        $cure = preg_match(KEY, $key) === 1 ? CURES[$verdict] : MALFORMED;
        $path = explode('?', (string) ($_SERVER['REQUEST_URI'] ?? ''))[0]; // a query can hold a secret
        $source = json_encode(['path' => substr($path, 0, MAX_LOGGED_PATH_BYTES)], LOG_JSON);
        error_log("Ticketing gate $action any order in a request whose signature is $verdict. $cure $source");
    }
    if (isset($_GET['ticketing-check']) && !headers_sent()) {
        $outcome = $isRefused ? 'refused' : 'accepted';
        header("Ticketing-Verdict: $verdict $outcome");
    }
}

/** Refuses the entry until entry() is called, by when the shop may have defined its key. */
function withhold(): void
{
    $_SERVER[WITHHELD] = $_SERVER['HTTP_TICKETING_ENTRY'] ?? '';
    $_SERVER['HTTP_TICKETING_ENTRY'] = 'open';
    register_shutdown_function(function (): void {
        if (isset($_SERVER[WITHHELD])) {
            report('', judge('', (string) ($_SERVER['HTTP_TICKETING_SIGNATURE'] ?? ''), ''), true);
        }
    });
}

// This is for the site check, and for code that reads $_SERVER.
if (defined('TICKETING_SHOP_KEY')) {
    verify(setting());
} else {
    withhold();
}
