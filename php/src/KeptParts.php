<?php

declare(strict_types=1);

namespace Ticketing;

use Exception;
use RuntimeException;

/**
 * Keeps the IDs of a seat map between web requests: in APCu, a PSR-16 cache or a file.
 *
 * A record is a checksum, and then the parts as JSON. The checksum also covers the keys, so a record that is damaged,
 * half written or of another list is ignored.
 *
 * @internal
 */
final class KeptParts
{
    private const HASH = 'xxh128';
    private const KEEP_SECONDS = 86_400; // in a cache, which must not fill up with the maps of past events
    private const MAX_RECORD_BYTES = 65_536; // some 800 parts

    private readonly string $digest;
    private string $record = '';

    /**
     * @param object|string|null $cache null stands for APCu
     * @param list<string> $names
     */
    private function __construct(private readonly object|string|null $cache, array $names)
    {
        // The server accepts no key with a line feed. With the count, the text of a posted list is thus unambiguous.
        $this->digest = hash(self::HASH, implode("\n", $names)) . '.' . count($names);
    }

    /**
     * Returns null if nothing is to be kept.
     *
     * @param list<string> $names
     */
    public static function in(object|string|false|null $cache, array $names): ?self
    {
        $isPath = is_string($cache) && $cache !== '' && !str_contains($cache, "\0");
        $isCache = is_object($cache) && is_callable([$cache, 'get']) && is_callable([$cache, 'set']);
        return match (true) {
            $isPath, $isCache => new self($cache, $names),
            $cache === null => function_exists('apcu_enabled') && apcu_enabled() ? new self(null, $names) : null,
            $cache === false => null,
            default => throw new TicketingError('invalid', 'cache must be a PSR-16 cache, the path of a file or false'),
        };
    }

    /** @return ?list<MapPart> */
    public function load(): ?array
    {
        try {
            $record = $this->fetch();
        } catch (Exception $error) {
            error_log("the ID of a seat map was not read from its cache: {$error->getMessage()}");
            return null;
        }
        $json = is_string($record) ? strstr($record, '[') : false;
        if ($json === false || $record !== $this->recordOf($json)) {
            return null;
        }
        $this->record = $record;
        return array_map(fn (array $fields): MapPart => new MapPart(...$fields), json_decode($json, true));
    }

    /**
     * Writes only what has changed. A failure is only logged, because it costs no more than a post.
     *
     * @param list<MapPart> $parts
     */
    public function save(array $parts): void
    {
        $fields = array_map(fn (MapPart $part): array => [$part->first, $part->size, $part->id], $parts);
        $record = $this->recordOf(Transport::encode($fields));
        if ($record === $this->record) {
            return;
        }
        $this->record = $record;
        try {
            $this->store($record);
        } catch (Exception $error) {
            error_log("the ID of a seat map was not kept: {$error->getMessage()}");
        }
    }

    private function recordOf(string $json): string
    {
        return hash(self::HASH, "$this->digest $json") . $json;
    }

    /** PSR-16 guarantees names of up to 64 letters, digits, dots and underscores. */
    private function name(): string
    {
        return "ticketing_map.$this->digest";
    }

    private function fetch(): mixed
    {
        return match (true) {
            $this->cache === null => apcu_fetch($this->name()),
            is_object($this->cache) => $this->cache->get($this->name()),
            default => is_file($this->cache) ? @file_get_contents($this->cache, length: self::MAX_RECORD_BYTES) : null,
        };
    }

    private function store(string $record): void
    {
        if ($this->cache === null) {
            apcu_store($this->name(), $record, self::KEEP_SECONDS);
        } elseif (is_object($this->cache)) {
            $this->cache->set($this->name(), $record, self::KEEP_SECONDS);
        } elseif (@file_put_contents($this->cache, $record) === false) {
            throw new RuntimeException("cannot write the file $this->cache");
        }
    }
}
