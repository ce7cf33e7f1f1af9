package locktable

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

// An index finds the keys that were put in and not taken out, and shows each in the part that its hash names, whether they lie in one
// shard or in all. Waves of keys have it go from one to all and back.
func TestIndex(t *testing.T) {
	x := newIndex()
	t.Run("good hashes", func(t *testing.T) { waves(t, x.hash) })
	t.Run("hashes that collide", func(t *testing.T) {
		waves(t, func(name []byte) uint64 { return x.hash(name) &^ (1<<54 - 1) })
	})
}

func waves(t *testing.T, hash func(name []byte) uint64) {
	const most = 2 * spreadAbove
	x := newIndex()
	rnd := rand.New(rand.NewPCG(1, 2))
	keys, names := make([]*key, most), make([][]byte, most) // keys: nil where it was taken out
	for i := range names {
		names[i] = binary.BigEndian.AppendUint32(nil, uint32(i))
	}
	check := func(when string) {
		t.Helper()
		count, seen := 0, make(map[*key]int)
		for part := range Shards {
			x.part(part, func(k *key) {
				if shardAt(k.hash) != part {
					t.Fatalf("%s: a key of part %d is shown in part %d", when, shardAt(k.hash), part)
				}
				seen[k]++
			})
		}
		for i, k := range keys {
			if got := x.find(names[i], hash(names[i])); got != k {
				t.Fatalf("%s: key %d: found %v, want %v", when, i, got, k)
			}
			if k != nil {
				if count++; seen[k] != 1 {
					t.Fatalf("%s: key %d is shown %d times", when, i, seen[k])
				}
			}
		}
		if count != x.count || len(seen) != count {
			t.Fatalf("%s: %d keys are shown and %d counted, want %d", when, len(seen), x.count, count)
		}
	}
	change := func(i int, in bool) {
		switch {
		case in && keys[i] == nil:
			keys[i] = &key{name: names[i], hash: hash(names[i])}
			x.insert(keys[i], keys[i].hash)
		case !in && keys[i] != nil:
			x.remove(keys[i], keys[i].hash)
			keys[i] = nil
		}
	}
	for wave := range 3 {
		for _, i := range rnd.Perm(most)[:most*3/4] {
			change(i, true)
		}
		if !x.spread {
			t.Fatalf("wave %d: %d keys lie in one shard", wave, x.count)
		}
		check("many")
		for _, i := range rnd.Perm(most) {
			change(i, i%100 == 0)
		}
		check("few")
		for n := range collectAfter * 8 {
			change(rnd.IntN(300), n%2 == 0)
		}
		if x.spread {
			t.Fatalf("wave %d: %d keys lie in all shards", wave, x.count)
		}
		check("few for long")
	}
}
