<?php

// The programs of failover_test.go. A web request makes one lookup, which first tries an address where nothing listens.

declare(strict_types=1);

namespace Ticketing;

use ErrorException;

require __DIR__ . '/support.php';

putenv('FIRST_ADDRESS_FIRST=1');
set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));

if (PHP_SAPI !== 'cli') {
    ini_set('error_log', getenv('LOG_FILE'));
    exit(lookup(SEAT, url: 'http://user:secret@127.0.0.1:1,' . getenv('TICKETING_URL'))[SEAT[0]]);
}

// Each lookup fails twice before it is answered. The clock jumps past the quiet time before the last one.
foreach ([0, 0, 61] as $seconds) {
    $GLOBALS['wallStep'] = $seconds;
    error_log(lookup(SEAT, url: getenv('FLAPPING_URL'))[SEAT[0]]);
}
