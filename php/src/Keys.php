<?php

declare(strict_types=1);

namespace Ticketing;

use Stringable;

/**
 * Turns a caller's keys into the API's, which are strings.
 *
 * @internal
 */
final class Keys
{
    public const MAX_PER_LOOKUP = 1000;

    /**
     * @param array<mixed> $keys
     * @return list<string>
     */
    public static function names(array $keys): array
    {
        return array_map(self::name(...), array_values($keys));
    }

    /**
     * Compares two sets, whatever their order and repetitions.
     *
     * @param list<string> $these
     * @param list<string> $those
     */
    public static function areSame(array $these, array $those): bool
    {
        return array_diff($these, $those) === [] && array_diff($those, $these) === [];
    }

    public static function name(mixed $key): string
    {
        if (!is_string($key) && !is_int($key) && !$key instanceof Stringable) {
            throw new TicketingError('invalid', 'a key must be a string or an integer, not ' . get_debug_type($key));
        }
        $name = (string) $key;
        if (preg_match('//u', $name) !== 1) {
            throw new TicketingError('invalid', 'a key must be valid UTF-8');
        }
        return $name;
    }
}
