<?php

// What the programs of the tests share.

declare(strict_types=1);

namespace Ticketing;

use CurlHandle;
use RuntimeException;

require __DIR__ . '/../hold.php';

const SEAT = ['seat-12'];

// The package finds the following functions of time, chance and curl in its own namespace, before those of PHP.
function microtime(bool $asFloat): float
{
    return (getenv('STOPPED_CLOCKS') ? 0 : \microtime($asFloat)) + ($GLOBALS['wallStep'] ?? 0);
}

function hrtime(bool $asNumber): int
{
    return (getenv('STOPPED_CLOCKS') ? 0 : \hrtime($asNumber)) + 1_000_000_000 * ($GLOBALS['monotonicStep'] ?? 0);
}

function random_int(int $least, int $most): int
{
    return getenv('FIRST_ADDRESS_FIRST') ? $least : \random_int($least, $most);
}

function curl_version(): array
{
    return getenv('CURL_VERSION') ? ['version_number' => hexdec(getenv('CURL_VERSION'))] : \curl_version();
}

function curl_errno(CurlHandle $curl): int
{
    $code = \curl_errno($curl);
    return $code === CURLE_SSL_CACERT && getenv('CERTIFICATE_ERROR') ? (int) getenv('CERTIFICATE_ERROR') : $code;
}

function state(): string
{
    return lookup(SEAT)[SEAT[0]];
}

function say(mixed ...$values): void
{
    echo implode(' ', array_map(fn ($value) => is_bool($value) ? json_encode($value) : $value, $values)), "\n";
}

function failure(callable $call): RuntimeException
{
    try {
        $call();
    } catch (RuntimeException $error) {
        return $error;
    }
    exit("it succeeded\n");
}
