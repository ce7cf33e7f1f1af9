<?php

// A shop that answers every path, and checks only orders. It verifies signatures once it has the file "key".

declare(strict_types=1);

if (is_file(__DIR__ . '/key')) {
    define('TICKETING_SHOP_KEY', file_get_contents(__DIR__ . '/key'));
    require __DIR__ . '/ticketing-signature.php';
}

$entry = $_SERVER['HTTP_TICKETING_ENTRY'] ?? '';
header("Shop-Saw-Entry: $entry");
$isOrder = $_SERVER['REQUEST_METHOD'] === 'POST' && parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH) === '/order';
if ($isOrder && $entry === 'open') {
    http_response_code(403);
    exit('not your turn');
}
echo 'the shop';
