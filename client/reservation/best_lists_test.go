package reservation

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/internal/keylimit"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// runsOf returns every run of count usable seats, in the order in which the server tries them.
func runsOf(lists [][]string, count int, isUsable func(string) bool) (runs [][]string) {
	for _, list := range lists {
		for start := 0; start+count <= len(list); start++ {
			run := list[start : start+count]
			if !slices.ContainsFunc(run, func(key string) bool { return !isUsable(key) }) {
				runs = append(runs, run)
			}
		}
	}
	return runs
}

// The candidates must offer the hall's best runs in order, and all of them unless they are reported as cut off.
func TestCandidatesAgainstAModel(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	for round := range 200 {
		var seats, sold []string
		isFree, isSold := map[string]bool{}, map[string]bool{}
		oneIn := 1 + random.IntN(40)
		for i := range random.IntN(2500) {
			key := strconv.Itoa(i)
			seats = append(seats, key)
			isFree[key] = random.IntN(oneIn) > 0
			isSold[key] = random.IntN(2*oneIn) == 0
			if isSold[key] {
				sold = append(sold, key, "of another hall")
			}
		}
		rows := slices.Collect(slices.Chunk(slices.Clone(seats), []int{1, 5, 40, 1500}[random.IntN(4)]))
		for _, row := range rows[:len(rows)/2] {
			slices.Reverse(row)
		}
		random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		if round%4 == 0 {
			seats = append(seats, seats[:len(seats)/2]...)
		}
		var states []byte
		for _, key := range seats {
			if isFree[key] {
				states = append(states, 'f')
			} else {
				states = append(states, "hq"[random.IntN(2)])
			}
		}

		count := 1 + random.IntN(keylimit.PerSet)
		lists, cutOff := newSurvey(new(Client).SeatMap(seats).finder(), string(states), sold).candidates(rows, count)
		want := runsOf(rows, count, func(key string) bool { return isFree[key] && !isSold[key] })
		got := runsOf(lists, count, func(string) bool { return true })
		size := len(slices.Concat(lists...))
		switch {
		case len(got) > len(want) || !slices.EqualFunc(got, want[:len(got)], slices.Equal):
			t.Fatalf("round %d: the candidates are not the best runs", round)
		case cutOff != (len(got) < len(want)):
			t.Fatalf("round %d: %d of %d runs, and cutOff is %t", round, len(got), len(want), cutOff)
		case size > maxCandidates, cutOff && size+count <= maxCandidates:
			t.Fatalf("round %d: %d candidates for a pick of %d", round, size, count)
		case slices.ContainsFunc(lists, func(list []string) bool { return len(list) < count }):
			t.Fatalf("round %d: a list is too short", round)
		}
	}
}
