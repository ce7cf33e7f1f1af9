<?php

declare(strict_types=1);

namespace Ticketing;

use Stringable;

/**
 * The keys or the permit of a hold, or a cart.
 *
 * The $timeoutSeconds of a call limits it with all its retries. The default is that of the call that made this object.
 */
final class Holder
{
    private const RETIRED_SECONDS = 30; // until no pick can still have a cart's seats among its candidates
    private const RETIRING_SECONDS = 1.0; // for the renewal, while the buyer waits for the confirmation

    /** @var list<string> */
    public array $keys = [];
    /** The fencing token. */
    public int $token = 0;
    /**
     * Whether the last fenced transaction has committed.
     *
     * @internal
     */
    public bool $fenced = false;
    /**
     * Whether this object comes from unserialize, and has had no reply since.
     *
     * @internal
     */
    public bool $restored = false;

    private Moment $counted;
    private float $seconds = 0.0;
    /** Whether some lease was left at the first call of release. */
    private ?bool $releasedInTime = null;

    /** @internal */
    public function __construct(private readonly Reservation $reservation)
    {
        $this->counted = new Moment();
    }

    /** Another request may have changed or released a cart that was kept in a session. A renewal tells. */
    public function __wakeup(): void
    {
        $this->counted = new Moment();
        $this->seconds = 0.0;
        $this->restored = true;
    }

    /** Returns a lower bound of the lease that is left, in seconds. */
    public function remaining(): float
    {
        return $this->reservation->over ? 0.0 : $this->leaseLeft();
    }

    /** Makes the lease last at least that long from now. */
    public function renew(int|float $seconds, ?float $timeoutSeconds = null): void
    {
        $body = ['lease_seconds' => (int) ceil($seconds)];
        $limits = ['followed' => OpenHolds::has($this->reservation), 'timeoutSeconds' => $timeoutSeconds];
        $this->accept($this->reservation->call('POST', '/renew', $body, ...$limits, renews: $this));
    }

    /**
     * Replaces the keys and the token. After the reason "unavailable", the cart is as before.
     *
     * @param array<string|int|Stringable> $keys
     */
    public function change(array $keys, ?float $timeoutSeconds = null): void
    {
        $reply = $this->reservation->call('PATCH', '', ['keys' => Keys::names($keys)], timeoutSeconds: $timeoutSeconds);
        if ($reply->isTransient()) {
            // The old keys may be free now. A renewal tells which keys the cart has.
            $this->seconds = 0.0;
        }
        $this->accept($reply);
    }

    /** Ends a cart, and returns why it ended, such as "released" or "expired". If it fails, it only logs a warning. */
    public function release(?float $timeoutSeconds = null): ?string
    {
        $this->releasedInTime ??= $this->remaining() > 0;
        $this->reservation->release(INF, $timeoutSeconds);
        return $this->reservation->ended;
    }

    /**
     * Ends a cart whose seats are sold, in place of release. The cart lasts at least 30 more seconds, so that no pick
     * with an older list of sold seats gets them, and then expires, also if a hold encloses it. A renewal may take up
     * to 1 s. If it fails, it only logs a warning.
     */
    public function retire(?float $timeoutSeconds = null): void
    {
        $timeoutSeconds = min($this->reservation->timeLimit($timeoutSeconds) ?? INF, self::RETIRING_SECONDS);
        $this->reservation->retired = true;
        if ($this->reservation->over || $this->remaining() >= self::RETIRED_SECONDS) {
            return;
        }
        try {
            $this->renew(self::RETIRED_SECONDS, $timeoutSeconds);
        } catch (TicketingError $error) {
            error_log("the sold cart was not extended: {$error->getMessage()}");
        }
    }

    /**
     * Reports whether the lease has lasted until now, or until the work called release.
     *
     * @internal
     */
    public function hasLasted(): bool
    {
        return $this->releasedInTime ?? $this->remaining() > 0;
    }

    /** @internal */
    public function leaseLeft(): float
    {
        return max(0.0, $this->seconds - $this->counted->secondsAgo());
    }

    /**
     * Records a reply, or throws its error. A reply may be outdated, so the token and the lease only grow.
     *
     * @internal
     */
    public function accept(Reply $reply): void
    {
        $this->reservation->accept($reply);
        $this->restored = false;
        if ($reply->body['state'] !== 'held') {
            return;
        }
        $token = filter_var($reply->body['token'] ?? '', FILTER_VALIDATE_INT);
        if ($token === false) {
            $bits = 8 * PHP_INT_SIZE;
            $message = "the token does not fit an integer of $bits bits; tokens need a 64-bit PHP";
            throw new TicketingError('unexpected_response', $message);
        }
        if ($token > $this->token) {
            $this->token = $token;
            $this->keys = $reply->body['keys'] ?? [];
        }
        $seconds = (float) ($reply->body['expires_in_seconds'] ?? 0);
        if ($seconds - $reply->sent->secondsAgo() > $this->leaseLeft()) {
            $this->counted = $reply->sent;
            $this->seconds = $seconds;
        }
    }
}
