<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * What this process knows of one reservation, apart from its grant.
 *
 * @internal
 */
final class Reservation
{
    public const CLEANUP_SECONDS = 3; // for the release after a failure or a lost lease, and for all at the exit

    public string $serial = '';
    public ?string $ended = null;
    /** Whether the server has said that the reservation is gone, or its release has begun. */
    public bool $over = false;
    /** Whether its keys are sold, and must stay held until it expires (H43). */
    public bool $retired = false;
    /** Whether an attempt of the release may have taken effect unseen (H20). */
    public bool $maybeReleased = false;
    /** Whether a creation may have taken effect unseen (H16). */
    private bool $doubtful = false;
    /** Null after unserialize, because a session must not store the client token. */
    private ?Cluster $cluster = null;
    private bool $hasArguments = false;
    private string $location;

    public function __construct(Cluster $cluster, string $id)
    {
        if (!preg_match('/^[!-.0-~]{1,128}$/D', $id) || $id === '.' || $id === '..') {
            $rule = 'an ID is 1 to 128 printable ASCII characters without a space or /, and not . or ..';
            throw new TicketingError('invalid', $rule);
        }
        $this->cluster = $cluster;
        $this->hasArguments = $cluster->settings->hasArguments;
        $this->location = '/v1/reservations/' . rawurlencode($id);
    }

    /** @return array<string, mixed> */
    public function __serialize(): array
    {
        return ['cluster' => null] + get_object_vars($this);
    }

    /**
     * @param array<string, mixed> $body
     * @param mixed ...$limits named arguments of Cluster::call
     */
    public function call(string $method, string $action, array $body = [], mixed ...$limits): Reply
    {
        $cluster = $this->cluster();
        $acquires = $method === 'PUT' || $method === 'PATCH' || $action === '/wait';

        // A signal handler may throw or exit before the reply is seen.
        $wasDoubtful = $this->doubtful;
        $this->doubtful = $wasDoubtful || $method === 'PUT';
        $reply = $cluster->call($method, $this->location . $action, $body, $this->serial, $acquires, ...$limits);
        if ($reply->isReservation()) {
            $this->serial = (string) $reply->body['serial'];
        } elseif ($reply->code() === 'unavailable') {
            $reply->refusal = self::describeRefusal($method, $body, (array) ($reply->body['keys'] ?? []));
        }

        // On a kept connection, a rejection may answer a repetition by curl, so it does not end the doubt (H16).
        $isCertain = $reply->isReservation() || ($reply->isConclusive() && !$reply->reused);
        if ($isCertain && !$reply->followsDoubt) {
            $this->doubtful = $wasDoubtful;
        }
        return $reply;
    }

    /** Records a reply, or throws its error. */
    public function accept(Reply $reply): void
    {
        if ($reply->code() === 'not_found') {
            $this->over = true;
            $this->ended ??= $reply->body['ended'] ?? null;
        }
        if (!$reply->isReservation()) {
            throw $reply->error();
        }
    }

    /**
     * A failure is only logged: it must not hide a sale, and the lease ends by itself.
     *
     * @param float $seconds bounds a cleanup, which soon tries the next address
     * @param ?float $timeoutSeconds the caller's time limit
     */
    public function release(float $seconds, ?float $timeoutSeconds = null): void
    {
        $timeoutSeconds = $this->timeLimit($timeoutSeconds);
        $this->over = true;
        $deadline = Moment::now() + min($seconds, $timeoutSeconds ?? INF);
        $limits = [
            'slack' => $seconds === INF ? Cluster::ATTEMPT_SECONDS : Cluster::FAILOVER_SECONDS,
            'deadline' => $deadline,
            'timeoutSeconds' => $timeoutSeconds,
        ];
        $reply = $this->delete($limits);
        if ($reply->status === 200 && Moment::now() < $deadline) {
            // That was a proxy's page (H6), and nothing can repeat the release later.
            $reply = $this->delete($limits);
        }
        if ($reply->status === 204) {
            $this->ended ??= $reply->ended;
        } else {
            $error = $reply->error();
            error_log("not released: $error->reason: {$error->getMessage()}");
        }
    }

    /** Returns the seconds that a call may take: its own limit, or else that of the settings, or null. */
    public function timeLimit(?float $own): ?float
    {
        return $this->cluster()->settings->timeLimit($own);
    }

    /** Ends a reservation whose ID is random, if it may exist. */
    public function leave(float $seconds): void
    {
        if ($this->retired) {
            return;
        }
        $exists = $this->serial !== '' && !$this->over;
        if ($this->doubtful) {
            // A creation that has arrived late has another serial.
            $this->serial = '';
        }
        if ($exists || $this->doubtful) {
            $this->release($seconds);
        }
    }

    /**
     * @param array<string, mixed> $request
     * @param array<mixed> $taken
     */
    private static function describeRefusal(string $method, array $request, array $taken): string
    {
        if (isset($request['pick'])) {
            return "no list has {$request['pick']} consecutive available keys";
        }
        $names = implode(', ', array_map(fn (mixed $key): string => var_export($key, true), $taken));
        $problem = match (true) {
            isset($request['semaphore']) => 'no permit of ' . var_export($request['semaphore'], true) . ' is available',
            $taken === [] => 'others hold or wait for one of the keys',
            default => "others hold or wait for $names",
        };
        $advice = match (true) {
            $method === 'PATCH' => 'the cart is unchanged',
            isset($request['queue']) => 'to wait in line, pass queue: true',
            default => 'a cart cannot wait in line, but hold() can',
        };
        return "$problem; $advice";
    }

    /** @param array<string, ?float> $limits named arguments of Cluster::call */
    private function delete(array $limits): Reply
    {
        $reply = $this->call('DELETE', '', [], ...$limits);
        $isKnown = $reply->status === 204 || $reply->isConclusive();
        $this->maybeReleased = $this->maybeReleased || $reply->followsDoubt || !$isKnown;
        return $reply;
    }

    private function cluster(): Cluster
    {
        if ($this->cluster === null && $this->hasArguments) {
            throw new TicketingError('invalid', 'a stored cart has no settings; store its ID, and call findCart');
        }
        return $this->cluster ??= new Cluster(new Settings());
    }
}
