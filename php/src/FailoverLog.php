<?php

declare(strict_types=1);

namespace Ticketing;

use Error;

/**
 * Logs that a call leaves an address, once until that address has answered again.
 *
 * A web request forgets that at its end, and the next one tries the address again. The workers of a host therefore
 * share a marker, which lets them write one line for each quiet time.
 *
 * @internal
 */
final class FailoverLog
{
    private const QUIET_SECONDS = 60; // the least time between two lines about one address
    private const MAX_REASON_BYTES = 200;

    /** @var array<string, Moment> for each address, the time of its last line */
    private static array $logged = [];
    /** @var array<string, true> the addresses that have not answered since that line */
    private static array $left = [];

    public static function answered(string $address): void
    {
        unset(self::$left[$address]);
    }

    /** @param bool $isLone whether there is no other address */
    public static function leave(string $address, Reply $reply, bool $isLone): void
    {
        $last = self::$logged[$address] ?? null;
        if (isset(self::$left[$address]) || ($last !== null && $last->secondsAgo() < self::QUIET_SECONDS)) {
            return;
        }
        self::$left[$address] = true;
        self::$logged[$address] = new Moment();

        $member = preg_replace('~//[^/]*@~', '//', $address); // without credentials
        $isOurTurn = PHP_SAPI === 'cli' || self::takeTurn($member);
        if ($isOurTurn) {
            $event = $isLone ? "$member has stopped answering" : "leaving $member for the next address";
            error_log("Ticketing: $event: " . self::reason($reply));
        }
    }

    /** The body of a response may be a proxy's page, with any text. */
    private static function reason(Reply $reply): string
    {
        $reason = match (true) {
            $reply->status !== 0 => trim("HTTP $reply->status {$reply->code()}"),
            $reply->failedInCurl => $reply->text,
            default => 'a truncated response',
        };
        return preg_replace('/[^ -~]/', '?', substr($reason, 0, self::MAX_REASON_BYTES));
    }

    /**
     * Reports whether no other worker has logged the address lately. If the marker cannot be kept, each one logs.
     *
     * The marker is an empty directory, because mkdir succeeds for only one worker, and follows no symbolic link.
     */
    private static function takeTurn(string $member): bool
    {
        set_error_handler(static fn (): bool => true); // the application's handler may throw for a warning
        try {
            $user = function_exists('posix_geteuid') ? posix_geteuid() : '';
            $marker = sys_get_temp_dir() . '/ticketing-failover-' . hash('xxh64', "$user $member");
            if (self::isRecent($marker)) {
                return false;
            }
            rmdir($marker);
            $created = mkdir($marker, 0o700);
            return $created || !self::isRecent($marker);
        } catch (Error) {
            return true; // a function is disabled
        } finally {
            restore_error_handler();
        }
    }

    private static function isRecent(string $marker): bool
    {
        clearstatcache();
        $created = filemtime($marker);
        return $created !== false && abs(time() - $created) < self::QUIET_SECONDS;
    }
}
