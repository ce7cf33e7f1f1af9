<?php

/**
 * Serves the shipped file for verify_test.go, with the key and the clock that each request names. With PLUGIN in the
 * environment, it serves the WooCommerce plugin. With LATE, it loads the file before the key is defined.
 */

declare(strict_types=1);

namespace Ticketing\Signature {
    function time(): int
    {
        return (int) $_SERVER['HTTP_TEST_NOW'];
    }

    function error_log(string $line): void
    {
        $GLOBALS['log'] .= "$line\n";
    }
}

namespace Ticketing\Gate {
    function time(): int
    {
        return \Ticketing\Signature\time();
    }

    function error_log(string $line): void
    {
        \Ticketing\Signature\error_log($line);
    }
}

namespace {
    set_error_handler(fn (int $level, string $message) => throw new Error($message));
    $verifier = __DIR__ . '/../../../../../php/signature.php';
    if (getenv('LATE')) {
        require $verifier;
    }
    define('TICKETING_SHOP_KEY', hex2bin($_SERVER['HTTP_TEST_KEY'] ?? ''));
    $entries = [];
    $GLOBALS['log'] = '';
    if (getenv('PLUGIN')) {
        require __DIR__ . '/wordpress.php';
        $hasTurn = checks_out();
        if ($hasTurn === (($_SERVER['HTTP_TICKETING_ENTRY'] ?? '') === 'open')) {
            throw new Error('the checkout does not follow the entry');
        }
    } elseif (getenv('LATE')) {
        $entries[] = Ticketing\Signature\entry();
    } else {
        require $verifier;
        $entries[] = $_SERVER['HTTP_TICKETING_ENTRY'] ?? '';
        $entries[] = Ticketing\Signature\entry();
    }
    $entries[] = $_SERVER['HTTP_TICKETING_ENTRY'] ?? '';
    echo json_encode(['Entries' => $entries, 'Log' => $GLOBALS['log']], JSON_INVALID_UTF8_SUBSTITUTE);
}
