package main

import (
	"bytes"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// Scripts of the queues. KEYS: the lock; the waiters in their order; until when each has to come when he is next. ARGV: who; now; how long
// one may take to come; the lease, in milliseconds. They return 1 if the lock is taken, and 0 if one waits.
const (
	// joinFair is the algorithm of Redisson's fair lock. Whoever waits has so long behind the one before, and all come nearer by that with
	// each grant.
	joinFair = `
local first = redis.call('lindex', KEYS[2], 0)
while first and tonumber(redis.call('zscore', KEYS[3], first)) <= tonumber(ARGV[2]) do
  redis.call('lpop', KEYS[2])
  redis.call('zrem', KEYS[3], first)
  first = redis.call('lindex', KEYS[2], 0)
end
if (not first or first == ARGV[1]) and redis.call('exists', KEYS[1]) == 0 then
  redis.call('lpop', KEYS[2])
  redis.call('zrem', KEYS[3], ARGV[1])
  for _, waiter in ipairs(redis.call('zrange', KEYS[3], 0, -1)) do redis.call('zincrby', KEYS[3], -ARGV[3], waiter) end
  redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[4])
  return 1
end
if redis.call('zscore', KEYS[3], ARGV[1]) then return 0 end
local last = redis.call('lindex', KEYS[2], -1)
local from = last and redis.call('zscore', KEYS[3], last) or ARGV[2] + redis.call('pttl', KEYS[1])
redis.call('zadd', KEYS[3], from + ARGV[3], ARGV[1])
redis.call('rpush', KEYS[2], ARGV[1])
return 0`
	// joinLean does the same work whoever waits: each has so long from when he came.
	joinLean = `
local first = redis.call('lindex', KEYS[2], 0)
while first and tonumber(redis.call('zscore', KEYS[3], first)) <= tonumber(ARGV[2]) do
  redis.call('lpop', KEYS[2])
  redis.call('zrem', KEYS[3], first)
  first = redis.call('lindex', KEYS[2], 0)
end
if (not first or first == ARGV[1]) and redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[4]) then
  if first then
    redis.call('lpop', KEYS[2])
    redis.call('zrem', KEYS[3], first)
  end
  return 1
end
if redis.call('zadd', KEYS[3], 'nx', ARGV[2] + ARGV[3], ARGV[1]) == 1 then redis.call('rpush', KEYS[2], ARGV[1]) end
return 0`
	// leave tells the next one. KEYS: the lock; the waiters. ARGV: who.
	leave = `
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('del', KEYS[1])
local first = redis.call('lindex', KEYS[2], 0)
if first then redis.call('publish', 'next:' .. first, '1') end
return 1`
)

// mayTake is how long who is called may take to come, in milliseconds: Redisson's own setting.
const mayTake = "300000"

// queue has clients wait in a queue for one key. The first connection hears who is next, for all of them; the others belong to one
// client each. Whoever has the key gives it back and queues again in one write.
type queue struct {
	subscribes bool     // each client, for each lock, as Redisson does
	join       [][]byte // by client; the time in it is written anew
	leave      [][]byte
	nowAt      []int
	clients    []waiter
	words      [][]byte
}

// waiter is what a client does.
type waiter struct {
	asks, leaving, hears, called bool // asks: whether he is next; called: meanwhile he was told that it is
}

func newQueue(r *redis, clients int) *queue {
	q := &queue{subscribes: r.recipe == fair, clients: make([]waiter, clients+1)}
	script := r.scripts[joinLean]
	if q.subscribes {
		script = r.scripts[joinFair]
	}
	const now = "1234567890123" // as many digits as there will be until 2286
	for client := range q.clients {
		id := strconv.Itoa(client)
		join := command(nil, "EVALSHA", script, "3", "hot", "hot:queue", "hot:times", id, now, mayTake, leaseMilliseconds)
		q.join, q.nowAt = append(q.join, join), append(q.nowAt, bytes.Index(join, []byte(now)))
		q.leave = append(q.leave, command(nil, "EVALSHA", r.scripts[leave], "2", "hot", "hot:queue", id))
	}
	return q
}

func (q *queue) Begin(t *load.Talk) {
	if !q.subscribes {
		t.Say(0, command(nil, "PSUBSCRIBE", "next:*"))
	}
	for client := 1; client < len(q.clients); client++ {
		q.ask(t, client)
	}
}

// ask asks for the lock, or a place in the queue.
func (q *queue) ask(t *load.Talk, client int) {
	q.clients[client].asks, q.clients[client].called = true, false
	strconv.AppendInt(q.join[client][q.nowAt[client]:q.nowAt[client]], time.Now().UnixMilli(), 10)
	t.Say(client, q.join[client])
}

func (q *queue) Heard(t *load.Talk, conn int, buf []byte) (taken int, err error) {
	for {
		n, words, err := reply(buf[taken:], q.words[:0])
		if n == 0 || err != nil {
			return taken, err
		}
		q.words, taken = words, taken+n
		if conn == 0 {
			q.called(t, words)
		} else if err := q.answered(t, conn, string(words[0]) == "1"); err != nil {
			return taken, err
		}
	}
}

// called takes what comes from subscriptions: kind, channel and text, with the pattern before the channel if there is one.
func (q *queue) called(t *load.Talk, words [][]byte) {
	kind, channel := string(words[0]), words[1]
	if kind == "pmessage" {
		channel = words[2]
	}
	client, err := strconv.Atoi(string(bytes.TrimPrefix(channel, []byte("next:"))))
	if err != nil || kind == "unsubscribe" {
		return // of all channels
	}
	if w := &q.clients[client]; w.asks {
		w.called = true
	} else {
		q.ask(t, client)
	}
}

// answered takes the answer of a script.
func (q *queue) answered(t *load.Talk, client int, yes bool) error {
	w := &q.clients[client]
	if w.leaving {
		if w.leaving = false; !yes {
			return errTaken
		}
		return nil
	}
	w.asks = false
	switch {
	case yes:
		t.Done(client, 1)
		if q.subscribes && w.hears {
			t.Say(0, command(nil, "UNSUBSCRIBE", "next:"+strconv.Itoa(client)))
			w.hears = false
		}
		w.leaving = true
		t.Say(client, q.leave[client])
		q.ask(t, client)
	case q.subscribes && !w.hears: // and asks again when the subscription stands: he may have been next before
		w.hears = true
		t.Say(0, command(nil, "SUBSCRIBE", "next:"+strconv.Itoa(client)))
	case w.called:
		q.ask(t, client)
	}
	return nil
}
