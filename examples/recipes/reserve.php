<?php

// Queues for two seats, renews the lease and releases them. Needs PHP 8.2 with the curl extension.

declare(strict_types=1);

/**
 * Every request is safe to retry.
 *
 * @param array<string, mixed> $body
 * @return array<string, mixed>
 */
function call(string $method, string $url, array $body = []): array
{
    $token = getenv('TICKETING_CLIENT_TOKEN');
    $curl = curl_init($url);
    curl_setopt_array($curl, [
        CURLOPT_CUSTOMREQUEST => $method,
        CURLOPT_HTTPHEADER => ["Authorization: Bearer $token", 'Content-Type: application/json'],
        CURLOPT_POSTFIELDS => $body ? json_encode($body, JSON_THROW_ON_ERROR) : '',
        CURLOPT_RETURNTRANSFER => true,
        CURLOPT_TIMEOUT => 40,
    ]);
    for ($retries = 5;; $retries--) {
        $text = curl_exec($curl);
        $status = curl_getinfo($curl, CURLINFO_RESPONSE_CODE);
        if ($text === false) {
            throw new RuntimeException(curl_error($curl));
        }
        if ($status < 300) {
            return json_decode($text ?: '{}', true, flags: JSON_THROW_ON_ERROR);
        }
        if ($retries === 0 || !in_array($status, [429, 503], true)) {
            throw new RuntimeException("HTTP $status: $text");
        }
        sleep(curl_getinfo($curl, CURLINFO_RETRY_AFTER) ?: 1);
    }
}

$url = (getenv('TICKETING_URL') ?: 'http://127.0.0.1:5290') . '/v1/reservations/' . bin2hex(random_bytes(16));
$cart = call('PUT', $url, ['keys' => ['seat-12', 'seat-13'], 'queue' => true, 'lease_seconds' => 60]);
$query = "?serial={$cart['serial']}";
try {
    while ($cart['state'] !== 'held') {
        echo "waiting\n";
        $cart = call('POST', "$url/wait$query&wait=25");
    }
    $cart = call('POST', "$url/renew$query", ['lease_seconds' => 900]);
    echo "held with token {$cart['token']}\n"; // record the sale here, fenced by the token
} finally {
    call('DELETE', $url . $query);
}
