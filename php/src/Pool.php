<?php

declare(strict_types=1);

namespace Ticketing;

use CurlHandle;

/**
 * The connections that a worker keeps across web requests. It needs PHP 8.5.
 *
 * @internal
 */
final class Pool
{
    // With an older curl, a program that PHP starts inherits the sockets, and hides that a waiter has died (H12).
    private const CLOSES_ON_EXEC = 0x081100; // version 8.17.0
    // Later versions may send on a connection that the server has closed up to a second before.
    private const CHECKS_EACH_REUSE = 0x0814ff; // version 8.20

    private static ?self $instance = null;

    private readonly bool $isSafe;
    private readonly bool $checksEachReuse;
    private readonly int $process;
    private ?Moment $lastTimeout = null;

    private function __construct()
    {
        $version = curl_version()['version_number'];
        $this->isSafe = $version >= self::CLOSES_ON_EXEC;
        $this->checksEachReuse = $version <= self::CHECKS_EACH_REUSE;
        $this->process = (int) getmypid();
    }

    /** Returns null if this process must not use the pool at present. */
    public static function find(): ?self
    {
        $pool = self::$instance ??= new self();

        // curl cannot empty a pool, so the connections that were idle during a timeout are left to age (H4).
        $isSuspect = $pool->lastTimeout !== null && $pool->lastTimeout->secondsAgo() <= Transport::IDLE_SECONDS + 1;
        return $pool->isSafe && $pool->process === getmypid() && !$isSuspect ? $pool : null;
    }

    /**
     * Calls $exchange with $curl in the pool.
     *
     * curl silently repeats a request whose kept connection closes, but announces each sending to a callback.
     *
     * @param bool $acquires whether the request can acquire keys or a permit
     * @param callable(): Reply $exchange
     */
    public function send(CurlHandle $curl, bool $acquires, callable $exchange): Reply
    {
        $sendings = 0;
        curl_setopt_array($curl, [
            CURLOPT_SHARE => curl_share_init_persistent([CURL_LOCK_DATA_CONNECT]),
            CURLOPT_MAXAGE_CONN => Transport::IDLE_SECONDS,
            CURLOPT_PREREQFUNCTION => static function () use (&$sendings): int {
                $sendings++;
                return CURL_PREREQFUNC_OK;
            },
        ]);
        $reply = $exchange();

        // If curl has not checked the connection, a restart may have closed it during the work. The first sending of a
        // release then reached nobody, and must not excuse that the server has forgotten the hold (H20).
        $reply->followsDoubt = $sendings > 1 && ($acquires || $this->checksEachReuse);
        $reply->unsent = $reply->unsent && $sendings === 0;
        $reply->reused = $sendings > 0 && curl_getinfo($curl, CURLINFO_NUM_CONNECTS) === 0;
        if ($reply->timedOut) {
            $this->lastTimeout = new Moment();
        }
        return $reply;
    }
}
