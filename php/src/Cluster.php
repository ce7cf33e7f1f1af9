<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * Chooses among the addresses of a cluster, and repeats requests.
 *
 * @internal
 */
final class Cluster
{
    public const RETRY_SECONDS = 15; // how long a call without a time limit is retried
    public const ATTEMPT_SECONDS = 7; // the longest wait for a response
    public const FAILOVER_SECONDS = 1.5; // the first wait for a response, if there is another address to try

    /** @var array<string, int> for each list of addresses, the index at which the next call begins */
    private static array $preferred = [];

    private readonly Transport $transport;

    public function __construct(public readonly Settings $settings)
    {
        $this->transport = new Transport($settings);
    }

    /**
     * Sends a request, and repeats it at the next address while it is unanswered (H3). Every request is safe to repeat.
     *
     * @param array<string, mixed>|string $body a string is JSON already
     * @param string $serial of the reservation, once that is known
     * @param bool $acquires whether the request can acquire keys or a permit
     * @param bool $followed whether another request is to be expected, for which the connection stays open
     * @param float $wait the seconds of a long poll; like $leave, it applies only to the first attempt (H9)
     * @param bool $leave lets the server end the wait with this request (H32)
     * @param ?float $slack the first wait for a response that is due, which doubles after each timeout (H10)
     * @param ?float $retrySeconds no attempt begins later; it replaces the time limit
     * @param float $deadline no attempt ends later
     * @param ?float $timeoutSeconds the caller's time limit, in place of that of the settings; $wait adds to it
     * @param ?Holder $renews keeps half of its lease for another attempt (H14)
     */
    public function call(
        string $method,
        string $path,
        array|string $body = [],
        string $serial = '',
        bool $acquires = false,
        bool $followed = false,
        float $wait = 0,
        bool $leave = false,
        ?float $slack = null,
        ?float $retrySeconds = null,
        float $deadline = INF,
        ?float $timeoutSeconds = null,
        ?Holder $renews = null,
    ): Reply {
        $addresses = $this->settings->addresses;
        $list = implode(',', $addresses);
        // PHP forgets this after each web request. With a random start, a frozen member delays only some of them.
        self::$preferred[$list] ??= random_int(0, count($addresses) - 1);
        $timeoutSeconds = $this->settings->timeLimit($timeoutSeconds);
        if ($retrySeconds === null && $timeoutSeconds !== null) {
            $retrySeconds = $wait + $timeoutSeconds;
            $deadline = min($deadline, Moment::now() + $retrySeconds);
        }
        $lastStart = min(Moment::now() + ($retrySeconds ?? self::RETRY_SECONDS), $deadline);
        $slack ??= count($addresses) > 1 ? self::FAILOVER_SECONDS : self::ATTEMPT_SECONDS;

        // Only a first request gives up on a certificate (H36). Later ones have a place or keys to take care of.
        $mayDistrust = $serial === '' && $method !== 'DELETE';
        $lastTrusted = null;
        $rejections = 0; // of certificates, in a row
        $inDoubt = false;
        for ($attempts = 1;; $attempts++) {
            $address = $addresses[self::$preferred[$list] % count($addresses)];
            $url = $address . $path . self::query($serial, $wait);
            $seconds = min($wait + $slack, $deadline - Moment::now());
            if ($renews !== null && $renews->remaining() > 0) {
                $seconds = min($seconds, max($renews->remaining() / 2, 0.25));
            }
            $reply = $this->transport->send($method, $url, $body, $seconds, $leave, $acquires, $followed);
            $reply->followsDoubt = $reply->followsDoubt || $inDoubt;
            if ($reply->isUnanswered()) {
                self::$preferred[$list]++;
                FailoverLog::leave($address, $reply, isLone: count($addresses) === 1);
            } else {
                FailoverLog::answered($address);
            }
            if (!$reply->isTransient()) {
                return $reply;
            }

            $inDoubt = $reply->followsDoubt || !$reply->isConclusive();
            $endsRound = $attempts % count($addresses) === 0;
            $lastTrusted = $reply->untrusted ? $lastTrusted : $reply;
            $rejections = $reply->untrusted ? $rejections + 1 : 0;
            if ($mayDistrust && !$inDoubt && $rejections >= count($addresses)) {
                return $reply;
            }

            if ($reply->timedOut) {
                $slack = min(2 * $slack, self::ATTEMPT_SECONDS);
            }
            $wait = 0;
            $leave = false;
            $rest = match (true) {
                $reply->status === 429 => 1,
                $endsRound => random_int(100, 200) / 1000,
                default => 0,
            };
            Moment::pause(min($rest, $lastStart - Moment::now() + 0.01));
            if (Moment::now() >= $lastStart) {
                // One member's certificate does not explain why the others have failed.
                return $lastTrusted ?? $reply;
            }
        }
    }

    private static function query(string $serial, float $wait): string
    {
        $parameters = array_filter(['serial' => $serial, 'wait' => round($wait, 3)]);
        return $parameters ? '?' . http_build_query($parameters, '', '&') : '';
    }
}
