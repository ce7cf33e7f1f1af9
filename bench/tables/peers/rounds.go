package main

import (
	"github.com/ticketing-go/ticketing/bench/load"
)

// round is what a connection sends in one write. The next one follows when all replies have come.
type round struct {
	request []byte
	replies int
	grants  int // that they bring
}

// rounds has each connection go through rounds of its own. It knows nothing of a protocol but where a reply ends.
type rounds struct {
	of    [][]round // by connection
	again int       // which round follows the last one
	ends  func(buf []byte) (int, error)

	at, left []int // by connection: the round, and its replies that have not come
}

func (r *rounds) Begin(t *load.Talk) {
	r.at, r.left = make([]int, len(r.of)), make([]int, len(r.of))
	for conn, all := range r.of {
		r.left[conn] = all[0].replies
		t.Say(conn, all[0].request)
	}
}

func (r *rounds) Heard(t *load.Talk, conn int, buf []byte) (taken int, err error) {
	for {
		n, err := r.ends(buf[taken:])
		if n == 0 || err != nil {
			return taken, err
		}
		taken += n
		if r.left[conn]--; r.left[conn] > 0 {
			continue
		}
		all := r.of[conn]
		if grants := all[r.at[conn]].grants; grants > 0 {
			t.Done(conn, grants)
		}
		if r.at[conn]++; r.at[conn] == len(all) {
			r.at[conn] = r.again
		}
		next := all[r.at[conn]]
		r.left[conn] = next.replies
		t.Say(conn, next.request)
	}
}
