<?php

declare(strict_types=1);

namespace Ticketing;

/**
 * As many keys of a seat map as one request can post.
 *
 * @internal
 */
final class MapPart
{
    private const MAX_BYTES = 900_000; // of JSON; the server and a default nginx accept 1 MiB

    private ?string $body = null;

    /**
     * @param int $first the position of its first key in the map
     * @param int $size the number of its keys
     * @param string $id is empty until the keys have been posted
     */
    public function __construct(public readonly int $first, public readonly int $size, public string $id = '')
    {
    }

    /**
     * @param non-empty-list<string> $names
     * @return list<self>
     */
    public static function split(array $names): array
    {
        return (new self(0, count($names)))->halvedToFit($names);
    }

    /**
     * Returns one letter for each of its keys.
     *
     * @param list<string> $names of the whole map
     * @param array<string, mixed> $limits named arguments of Cluster::call
     */
    public function read(Cluster $cluster, array $names, array $limits): string
    {
        if ($this->id !== '') {
            $reply = $cluster->call('GET', '/v1/maps/' . rawurlencode($this->id), ...$limits);
            if ($reply->code() !== 'unknown_map') {
                return $this->lettersOf($reply);
            }
        }
        $reply = $cluster->call('POST', '/v1/maps', $this->body($names), ...$limits);
        $letters = $this->lettersOf($reply);
        $this->id = $reply->body['id'];
        return $letters;
    }

    /**
     * @param list<string> $names
     * @return list<self>
     */
    private function halvedToFit(array $names): array
    {
        if ($this->size === 1 || strlen($this->body($names)) <= self::MAX_BYTES) {
            return [$this];
        }
        $half = intdiv($this->size + 1, 2);
        $left = new self($this->first, $half);
        $right = new self($this->first + $half, $this->size - $half);
        return [...$left->halvedToFit($names), ...$right->halvedToFit($names)];
    }

    /** @param list<string> $names */
    private function body(array $names): string
    {
        if ($this->body === null) {
            $keys = array_slice($names, $this->first, $this->size);
            $this->body = Transport::encode(['keys' => Keys::checkedText($keys)]);
        }
        return $this->body;
    }

    private function lettersOf(Reply $reply): string
    {
        $letters = $reply->body['states'] ?? null;
        if ($reply->status !== 200 || !is_string($letters) || !is_string($reply->body['id'] ?? null)) {
            throw $reply->error();
        }
        $length = strlen($letters);
        if ($length !== $this->size) {
            throw new TicketingError('unexpected_response', "the seat map has $length letters for $this->size keys");
        }
        return $letters;
    }
}
