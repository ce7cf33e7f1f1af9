// Package ticketing is the front page of Ticketing, a distributed lock server for ticket sales
// with FIFO queues, leases and fencing tokens. The package itself exports nothing.
//
// # Programs
//
//   - [github.com/ticketing-go/ticketing/cmd/ticketingd] is the server: a standalone node, or a
//     member of a Raft cluster.
//   - [github.com/ticketing-go/ticketing/cmd/ticketing] runs the waiting room, runs commands under
//     a lock, and operates a server.
//
// # Packages for applications
//
//   - [github.com/ticketing-go/ticketing/client] acquires locks over the lock protocol.
//   - [github.com/ticketing-go/ticketing/client/reservation] holds carts, permits and places in a
//     queue over the HTTP API.
//   - [github.com/ticketing-go/ticketing/client/fence] makes a SQL database reject a holder whose
//     lease has passed to another.
//   - [github.com/ticketing-go/ticketing/client/clienttest] is an in-process server for tests.
//
// The modules client/metrics and client/tracing add Prometheus and OpenTelemetry.
//
// # The server's core
//
// A request passes through these packages in order. docs/ARCHITECTURE.md follows it.
//
//   - [github.com/ticketing-go/ticketing/eventloop] owns the connections.
//   - [github.com/ticketing-go/ticketing/codec] decodes frames without copying them.
//   - [github.com/ticketing-go/ticketing/server/internal/ring] carries requests and replies between goroutines.
//   - [github.com/ticketing-go/ticketing/server] runs the apply loop.
//   - [github.com/ticketing-go/ticketing/internal/locktable] is the deterministic table of holders and
//     waiters.
//   - [github.com/ticketing-go/ticketing/raftglue] replicates the table's changes.
//   - [github.com/ticketing-go/ticketing/internal/store] keeps the log and the snapshots on disk.
package ticketing
