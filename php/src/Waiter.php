<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * The wait of one hold.
 *
 * @internal
 */
final class Waiter
{
    // The default in a web request. PHP counts only CPU time against its own limit, and does not notice that the
    // browser has left, so a worker would otherwise wait as long as another buyer's cart lasts.
    private const WEB_SECONDS = 10;
    private const POLL_SECONDS = 1;
    private const OVERTIME_SECONDS = 0.45; // past the end of a wait, for its last poll and again for its release

    /**
     * @param array<string, mixed> $request
     * @param float $ends the end of the wait, by the monotonic clock
     * @param ?callable(): mixed $onWait
     */
    public function __construct(
        private readonly Cluster $cluster,
        private readonly array $request,
        private readonly float $ends,
        private readonly mixed $onWait,
    ) {
    }

    /** Returns how long a hold waits in a queue unless its caller says otherwise. */
    public static function defaultSeconds(): float
    {
        // The web workers of RoadRunner and Laravel Octane run as the command line. RoadRunner also runs jobs.
        $mode = Settings::variable('RR_MODE');
        $isWebWorker = $mode === '' ? (bool) Settings::variable('LARAVEL_OCTANE') : $mode === 'http';
        $isCommandLine = PHP_SAPI === 'cli' || PHP_SAPI === 'phpdbg';
        return $isCommandLine && !$isWebWorker ? INF : self::WEB_SECONDS;
    }

    /**
     * If an outage outlasts the idle time, this queues again under a new ID (H13).
     *
     * @return array{Reservation, Holder}
     */
    public function acquire(): array
    {
        while (true) {
            $reservation = new Reservation($this->cluster, bin2hex(random_bytes(16)));
            $holder = new Holder($reservation);
            $granted = false;
            OpenHolds::add($reservation);
            try {
                $granted = $this->awaitGrant($reservation, $holder);
            } finally {
                if (!$granted) {
                    $overdue = Moment::now() >= $this->ends;
                    OpenHolds::leave($reservation, $overdue ? self::OVERTIME_SECONDS : Reservation::CLEANUP_SECONDS);
                }
            }
            if ($granted) {
                return [$reservation, $holder];
            }
            Moment::pause(0.1);
        }
    }

    /** Creates the reservation, and waits until it is held with some lease left. Returns false if it was dropped. */
    private function awaitGrant(Reservation $reservation, Holder $holder): bool
    {
        $queue = $this->request['queue'];
        $limits = [
            'slack' => $queue ? $this->slack() : null,
            'deadline' => max($this->ends + self::OVERTIME_SECONDS, Moment::now() + self::POLL_SECONDS),
        ];
        $retrySeconds = $this->ends === INF ? null : INF;
        while (true) {
            $began = Moment::now();
            $creates = $reservation->serial === '';
            $leave = $queue && $this->ends - $began <= self::POLL_SECONDS + 0.25;
            $wait = match (true) {
                $leave => max(0, $this->ends - $began + 0.001),
                $creates && ($this->onWait !== null || !$queue) => 0,
                default => self::POLL_SECONDS,
            };
            $request = $creates ? ['PUT', '', $this->request] : ['POST', '/wait'];
            $options = [...$limits, 'wait' => $wait, 'leave' => $leave, 'retrySeconds' => $retrySeconds];

            // No release follows a rejection, so only a creation that may wait keeps its connection.
            $reply = $reservation->call(...$request, ...$options, followed: $creates && $queue && !$leave);
            try {
                $holder->accept($reply);
                // The lease counts from the send, so a slow grant seems shorter than it is.
                // A second reply corrects that (H11).
                $tolerated = ($reply->body['expires_in_seconds'] ?? 0) / (isset($reply->body['semaphore']) ? 3 : 10);
                if ($reply->body['state'] === 'held' && $reply->sent->secondsAgo() > $tolerated) {
                    $second = $reservation->call('POST', '/wait', ...$limits, retrySeconds: 0);
                    if (!$second->isTransient()) {
                        $holder->accept($second);
                    }
                }
            } catch (TicketingError $error) {
                $overdue = Moment::now() >= $this->ends;
                return match (true) {
                    $reply->untrusted => throw $error,
                    $reply->isTransient() && $overdue => throw self::timeout($error),
                    !$reservation->over || $reservation->ended === 'removed' => throw $error,
                    $overdue || ($leave && $reservation->ended === 'released') => throw self::timeout(),
                    $reservation->ended === 'released' => throw $error,
                    default => false,
                };
            }
            if ($holder->remaining() > 0) {
                return true;
            }
            if (Moment::now() >= $this->ends) {
                throw self::timeout();
            }
            if ($this->onWait !== null) {
                ($this->onWait)();
            }

            // A loaded server may end a long poll early (H8). After a retry, the next poll is due at once.
            $retried = Moment::now() - $began - $reply->sent->secondsAgo() > 0.05;
            $interval = max(0.1, $retried ? 0 : min($wait, $reply->body['poll_after_seconds'] ?? 0));
            Moment::pause(min($began + $interval, $this->ends) - Moment::now());
        }
    }

    /** Returns how long a waiter can afford to be without a response (H10). */
    private function slack(): float
    {
        $affordable = min($this->request['claim_seconds'] / 2, $this->request['idle_seconds'] / 4);
        return min($affordable, Cluster::ATTEMPT_SECONDS);
    }

    /** @param ?TicketingError $cause the last failure, if the wait ended during an outage */
    private static function timeout(?TicketingError $cause = null): TicketingError
    {
        $detail = $cause === null ? '' : ": {$cause->getMessage()}";
        return new TicketingError('wait_timeout', "not granted in time$detail", [], $cause);
    }
}
