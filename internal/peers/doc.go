// Package peers is how members of a cluster, and the command line, speak to each other: how they prove who they are
// (docs/CLUSTER.md), and which questions they ask. It decides who is let in to a connection as far as the peer token and
// the names in a preface say. It refuses to know Raft, whose RPCs pass over its connections, and what an answer rests on.
//
// Its functions may be called by any goroutine. A Port has one that accepts and one for each accepted connection; Cut ends
// them.
//
// # A connection
//
//	dialer                                                                acceptor
//	  TCP, then TLS where it is configured
//	  "TKP1" nonce(16)                                                ->
//	                               <-  nonce(16) HMAC("acceptor", both nonces)
//	  preface HMAC("dialer", both nonces, preface)                    ->
//	                               <-  verdict HMAC("verdict", both nonces, verdict)
//	  Raft RPC, or one question and its answer (question.go)
package peers
