<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * Adjacent seats, and where a seat map has them.
 *
 * @internal
 */
final class Row
{
    /**
     * @param list<string> $seats
     * @param int|list<int> $positions that of the first seat, if the others follow it in the map
     */
    private function __construct(public readonly array $seats, private readonly int|array $positions)
    {
    }

    /**
     * Fails with the reason "invalid" if the map lacks a seat.
     *
     * @param array<mixed> $rows
     * @param list<string> $names of the map
     * @param callable(): array<string|int, int> $index returns the position of each name
     * @return list<self>
     */
    public static function locateAll(array $rows, array $names, callable $index): array
    {
        $located = [];
        $next = 0;
        foreach ($rows as $row) {
            // A map is often its rows in their order. A web request then need not build the index.
            $follows = is_array($row) && array_slice($names, $next, count($row)) === $row;
            $located[] = $follows ? new self($row, $next) : self::locate(Keys::row($row), $index());
            $next += count($row);
        }
        return $located;
    }

    /** Returns the letters of its seats, out of those of the map. */
    public function lettersIn(string $letters): string
    {
        if (is_int($this->positions)) {
            return substr($letters, $this->positions, count($this->seats));
        }
        $own = '';
        foreach ($this->positions as $position) {
            $own .= $letters[$position];
        }
        return $own;
    }

    /**
     * @param list<string> $seats
     * @param array<string|int, int> $index
     */
    private static function locate(array $seats, array $index): self
    {
        $positions = [];
        foreach ($seats as $seat) {
            $positions[] = $index[$seat] ?? throw self::missing($seat);
        }
        return new self($seats, $positions);
    }

    private static function missing(string $seat): TicketingError
    {
        $quoted = json_encode($seat, JSON_INVALID_UTF8_SUBSTITUTE);
        return new TicketingError('invalid', "the seat $quoted is in a row, but not in the map");
    }
}
