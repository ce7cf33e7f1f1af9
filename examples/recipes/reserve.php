<?php

// Queues for two seats, renews the lease and releases them. Needs PHP 8.2 with the curl extension.

declare(strict_types=1);

/**
 * Sends a request once. The status is 0 if no complete response arrived.
 *
 * @param array<string, mixed> $body
 * @return array{int, string, array<string, mixed>} the status, and the response as text and decoded
 */
function attempt(string $method, string $url, int $timeoutMs, array $body): array
{
    $token = getenv('TICKETING_CLIENT_TOKEN');
    $curl = curl_init($url);
    curl_setopt_array($curl, [
        CURLOPT_CUSTOMREQUEST => $method,
        CURLOPT_HTTPHEADER => ["Authorization: Bearer $token", 'Content-Type: application/json'],
        CURLOPT_POSTFIELDS => $body ? json_encode($body, JSON_THROW_ON_ERROR) : '',
        CURLOPT_RETURNTRANSFER => true,
        CURLOPT_TIMEOUT_MS => $timeoutMs,
    ]);
    $text = curl_exec($curl);
    if (!is_string($text)) {
        return [0, curl_error($curl), []];
    }
    $isJson = str_contains((string) curl_getinfo($curl, CURLINFO_CONTENT_TYPE), 'json');
    $reply = $isJson ? json_decode($text, true) : [];
    return is_array($reply) ? [curl_getinfo($curl, CURLINFO_RESPONSE_CODE), $text, $reply] : [0, $text, []];
}

/**
 * Every request is safe to retry.
 *
 * @param array<string, mixed> $body
 * @return array<string, mixed>
 */
function call(string $method, string $url, array $body = []): array
{
    $polls = str_contains($url, '/wait?');
    $deadline = time() + 15;
    // A silent poll must be repeated before its offer lapses. Only the first attempt is a long poll.
    for ($wait = $polls ? '&wait=1' : '';; $wait = '') {
        [$status, $text, $reply] = attempt($method, $url . $wait, $polls ? 2500 : 7000, $body);
        $dropped = $polls && ($reply['code'] ?? '') === 'not_found' && ($reply['ended'] ?? '') !== 'removed';
        if ($status === 204 || isset($reply['state']) || $dropped) {
            return $reply;
        }
        $transient = in_array($status, [0, 408, 429], true) || $status >= 500;
        if (!$transient || time() > $deadline) {
            throw new RuntimeException("HTTP $status: $text");
        }
        usleep($status === 429 ? 1_000_000 : 200_000);
    }
}

$url = (getenv('TICKETING_URL') ?: 'http://127.0.0.1:5290') . '/v1/reservations/' . bin2hex(random_bytes(16));
// The short claim and idle times keep a killed waiter from blocking the queue.
$request = [
    'keys' => ['seat-12', 'seat-13'],
    'queue' => true,
    'lease_seconds' => 60,
    'claim_seconds' => 3,
    'idle_seconds' => 6,
];
try {
    $cart = call('PUT', $url, $request);
    while ($cart['state'] !== 'held') {
        echo "waiting\n";
        $cart = call('POST', "$url/wait?serial={$cart['serial']}");
        if (!isset($cart['state'])) { // an outage outlasted idle_seconds
            $cart = call('PUT', $url, $request);
        }
    }
    $cart = call('POST', "$url/renew?serial={$cart['serial']}", ['lease_seconds' => 900]);
    echo "held with token {$cart['token']}\n"; // record the sale here, fenced by the token
} finally {
    call('DELETE', $url); // also if the PUT failed, since it may have taken effect
}
