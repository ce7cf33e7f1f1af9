<?php

/** A shop with the WooCommerce plugin, in which any request but a GET is a checkout. */

declare(strict_types=1);

require __DIR__ . '/wordpress.php';

if (isset($_GET['reflect'])) {
    header('Ticketing-Signature: ' . ($_SERVER['HTTP_TICKETING_SIGNATURE'] ?? ''));
}
if ($_SERVER['REQUEST_METHOD'] === 'GET') {
    exit('{}');
}
echo checks_out() ? 'ordered' : 'refused';
