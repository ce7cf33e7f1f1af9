<?php

/** Loads the WooCommerce plugin, which must be able to refuse a checkout with only these functions of WordPress. */

declare(strict_types=1);

// phpcs:disable PSR1.Classes.ClassDeclaration

namespace Automattic\WooCommerce\StoreApi\Exceptions {
    class RouteException extends \Exception
    {
        public function __construct(string $code, string $message, int $status)
        {
            parent::__construct($message, $status);
        }
    }
}

namespace {
    const ABSPATH = '/';

    function add_action(string $hook, callable $callback): void
    {
        $GLOBALS['hooks'][$hook] = $callback;
    }

    function add_filter(): void
    {
    }

    function esc_html__(string $text): string
    {
        return htmlspecialchars($text);
    }

    /** Reports whether the plugin lets the request check out. */
    function checks_out(): bool
    {
        try {
            $GLOBALS['hooks']['woocommerce_checkout_process']();
            return true;
        } catch (Automattic\WooCommerce\StoreApi\Exceptions\RouteException) {
            return false;
        }
    }

    require __DIR__ . '/../../../../woocommerce/ticketing-gate.php';
    $GLOBALS['hooks']['plugins_loaded']();
}
