<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * The result of one attempt. Its status is 0 if no complete response arrived.
 *
 * @internal
 */
final class Reply
{
    public int $status = 0;
    public string $text = '';
    /** @var array<string, mixed> */
    public array $body = [];
    public ?string $ended = null;
    /** Whether $text is an error of curl, and not the body of a response. */
    public bool $failedInCurl = false;
    public bool $timedOut = false;
    /** Whether the server's certificate was rejected. */
    public bool $untrusted = false;
    /** Whether the request has certainly not left this host. */
    public bool $unsent = false;
    /** Whether the request has used a connection of the pool that was already open. */
    public bool $reused = false;
    /** Whether another attempt of the same call may have taken effect unseen (H16, H20). */
    public bool $followsDoubt = false;
    /** The message for the code "unavailable". The server's own advice is for callers who write JSON. */
    public ?string $refusal = null;

    public function __construct(public readonly Moment $sent)
    {
    }

    public function isUnanswered(): bool
    {
        return $this->status === 0 || $this->status === 408 || $this->status >= 500;
    }

    public function isTransient(): bool
    {
        return $this->isUnanswered() || $this->status === 429;
    }

    /** A proxy's page can have any status (H6). */
    public function isReservation(): bool
    {
        return in_array($this->status, [200, 202], true) && isset($this->body['serial'], $this->body['state']);
    }

    /** Reports whether this attempt has had no effect, or shows its reservation. */
    public function isConclusive(): bool
    {
        $rejected = $this->status >= 300 && $this->status !== 410 && !$this->isUnanswered();
        return $rejected || $this->unsent || $this->isReservation();
    }

    /** Returns the code of the API's error, if this is one. */
    public function code(): ?string
    {
        return is_string($this->body['code'] ?? null) ? $this->body['code'] : null;
    }

    public function error(): TicketingError
    {
        if ($this->untrusted) {
            $cure = 'set tls or TICKETING_TLS to the file of its CA, and use a host that the certificate names';
            return new TicketingError('untrusted_server', "$this->text; $cure");
        }
        $reason = $this->code() ?? match (true) {
            $this->status === 429 => 'busy',
            $this->isUnanswered() => 'no_response',
            default => 'unexpected_response',
        };
        return new TicketingError($reason, $this->refusal ?? "HTTP $this->status: $this->text", $this->body);
    }
}
