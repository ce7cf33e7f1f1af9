<?php

declare(strict_types=1);

namespace Ticketing\Fence;

use Ticketing\FenceError;
use Ticketing\Holder;

/**
 * The holders that one transaction fences, such as the carts of a group.
 *
 * @internal
 */
final class Group
{
    private const MAX_IDLE_SECONDS = 2_147_483; // PostgreSQL keeps milliseconds in 32 bits

    /** @var array<Holder> */
    private readonly array $holders;

    /**
     * Clears the holders' marks, before anything can fail.
     *
     * @param Holder|array<Holder> $holders
     */
    public function __construct(Holder|array $holders)
    {
        $given = is_array($holders) ? $holders : [$holders];
        $this->holders = array_filter($given, fn (mixed $holder) => $holder instanceof Holder);
        foreach ($this->holders as $holder) {
            $holder->fenced = false;
        }
        requireForFence($given !== [] && count($given) === count($this->holders), 'a holder, or an array of them');
        foreach ($this->holders as $holder) {
            requireForFence($holder->keys !== [] && $holder->token >= 1, 'a holder with keys and a positive token');
        }
    }

    public function markCommitted(): void
    {
        foreach ($this->holders as $holder) {
            $holder->fenced = true;
        }
    }

    /** Returns the idle limit in seconds, which is the shortest remaining lease. */
    public function requireLease(): float
    {
        $seconds = self::MAX_IDLE_SECONDS;
        foreach ($this->holders as $holder) {
            if ($holder->restored) {
                throw new FenceError('expired', 'a stored cart has no lease; store its ID, and call findCart');
            }
            $seconds = min($seconds, $holder->remaining());
        }
        return $seconds > 0 ? $seconds : throw new FenceError('expired', 'the lease has expired');
    }

    /**
     * Returns the token of each key, in the lock order of every client.
     *
     * @return array<string|int, int> in which PHP has turned a key such as "12" into a number
     */
    public function tokens(): array
    {
        $tokens = [];
        foreach ($this->holders as $holder) {
            foreach ($holder->keys as $key) {
                $tokens[$key] ??= $holder->token;
                if ($tokens[$key] !== $holder->token) {
                    throw new FenceError('stale', "two holders have the key $key, so the earlier one is stale");
                }
            }
        }
        ksort($tokens, SORT_STRING); // by default, PHP sorts "9" before "10"
        return $tokens;
    }
}
