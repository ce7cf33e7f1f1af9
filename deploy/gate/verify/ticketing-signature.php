<?php

/**
 * Sets $_SERVER['HTTP_TICKETING_ENTRY'] to "open" unless the gate has signed it.
 *
 * Define the constant TICKETING_SHOP_KEY, and then require this file, before any output. Without a key, it does
 * nothing. It needs PHP 7.4. The manual is docs/ORDERS.md in Ticketing.
 *
 * Read the entry only from $_SERVER, or PSR-7's getServerParams. No script can change what getallheaders, getenv and
 * filter_input return, and PSR-7 libraries take their headers from getallheaders.
 */

declare(strict_types=1);

namespace Ticketing\Signature;

/** A signature's time may differ this much from the shop's clock, in either direction. */
const WINDOW_SECONDS = 300;
const KEY = '/^[0-9a-f]{64}$/D';
const TIME = '/^[0-9]{1,12}$/D';
const CURES = [
    'missing' => 'Run the site check. If the gate is gone, remove TICKETING_SHOP_KEY.',
    'wrong' => 'Set TICKETING_SHOP_KEY to the output of: ticketing gate shop-key.',
    'stale' => 'Set the clocks of the gate and the shop.',
];
const MALFORMED = 'TICKETING_SHOP_KEY is malformed: it needs 64 hexadecimal digits.';

/** Verifies the request. A key that starts with "try:" only reports. */
function verify(string $setting): void
{
    $setting = strtolower(trim($setting));
    if ($setting === '') {
        return;
    }
    $isTrial = strpos($setting, 'try:') === 0;
    $key = $isTrial ? ltrim(substr($setting, strlen('try:'))) : $setting;

    $signature = (string) ($_SERVER['HTTP_TICKETING_SIGNATURE'] ?? '');
    $entry = (string) ($_SERVER['HTTP_TICKETING_ENTRY'] ?? '');
    $verdict = judge($key, $signature, $entry);
    $isRefused = $verdict !== 'valid' && !$isTrial;
    if ($isRefused) {
        $_SERVER['HTTP_TICKETING_ENTRY'] = 'open';
    }
    // Crawlers would fill the log with their GETs. A script on the command line has no method.
    if ($verdict !== 'valid' && !in_array($_SERVER['REQUEST_METHOD'] ?? 'GET', ['GET', 'HEAD'], true)) {
        $action = $isRefused ? 'refuses' : 'would refuse';
        $cure = preg_match(KEY, $key) === 1 ? CURES[$verdict] : MALFORMED;
        error_log("Ticketing gate $action any order in a request whose signature is $verdict. $cure");
    }
    if (isset($_GET['ticketing-check']) && !headers_sent()) {
        $outcome = $isRefused ? 'refused' : 'accepted';
        header("Ticketing-Verdict: $verdict $outcome");
    }
}

/** Returns missing, wrong, stale or valid. */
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

verify(defined('TICKETING_SHOP_KEY') ? (string) constant('TICKETING_SHOP_KEY') : '');
