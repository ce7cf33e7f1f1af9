<?php

// A shop that records each request in the file "journal", and responds with what it has seen.
// shop.py is the same for uWSGI.

declare(strict_types=1);

$bytes = strlen(file_get_contents('php://input'));
file_put_contents('journal', "{$_SERVER['REQUEST_METHOD']} {$_SERVER['REQUEST_URI']}\n", FILE_APPEND);
while (isset($_GET['hold']) && !file_exists('proceed')) {
    usleep(50_000);
}

$entry = $_SERVER['HTTP_TICKETING_ENTRY'] ?? '';
if (isset($_GET['end'])) {
    header('Ticketing-End: ' . explode('=', $entry)[1]);
}
header('Padding: ' . str_repeat('x', 6000));
echo json_encode([
    'URI' => $_SERVER['REQUEST_URI'],
    'Host' => $_SERVER['HTTP_HOST'],
    'Scheme' => $_SERVER['REQUEST_SCHEME'],
    'Address' => $_SERVER['REMOTE_ADDR'],
    'Entry' => $entry,
    'Signature' => $_SERVER['HTTP_TICKETING_SIGNATURE'] ?? '',
    'Bytes' => $bytes,
]);
