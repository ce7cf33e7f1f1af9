package fence

import (
	"database/sql"
	"fmt"
	"reflect"
)

// allowLaterWrites undoes forbidLaterWrites, if that has changed the session. It prefers a reset to the value off, so that the session
// still follows the server's configuration.
const allowLaterWrites = `SELECT set_config('ticketing.read_only', '', false),
	CASE WHEN set_config('default_transaction_read_only', NULL, false) = 'on'
		THEN set_config('default_transaction_read_only', 'off', false) END
	WHERE current_setting('ticketing.read_only', true) = 'on' FOR UPDATE`

// forbidLaterWrites returns statements that make every later transaction of a PostgreSQL session read-only. Only a committed setting
// outlasts a rollback, so they commit, and chain a transaction that is as writable as the present one.
//
// A pooler reports a process ID of its own. The setting would then reach its other clients, so it stays unchanged.
func forbidLaterWrites(pid int64) string {
	return fmt.Sprintf(`SELECT set_config('ticketing.read_only', 'on', false), set_config('default_transaction_read_only', 'on', false)
	WHERE pg_backend_pid() = %d AND current_setting('default_transaction_read_only') = 'off' FOR UPDATE; COMMIT AND CHAIN`, pid)
}

// backendPID returns the process ID that pgx or lib/pq has received from the server. This package imports neither.
func backendPID(conn *sql.Conn) (pid int64, known bool) {
	_ = conn.Raw(func(driverConn any) error {
		pid, known = pgxPID(reflect.ValueOf(driverConn))
		if !known {
			pid, known = pqPID(reflect.ValueOf(driverConn))
		}
		return nil
	})
	return pid, known
}

// pgxPID names each method by a constant. Otherwise the linker would keep all exported methods of the program.
func pgxPID(conn reflect.Value) (pid int64, known bool) {
	native := callGetter(conn.MethodByName("Conn"))
	if !native.IsValid() {
		return 0, false
	}
	wire := callGetter(native.MethodByName("PgConn"))
	if !wire.IsValid() {
		return 0, false
	}
	process, known := reflect.TypeAssert[interface{ PID() uint32 }](wire)
	if !known {
		return 0, false
	}
	return int64(process.PID()), true
}

// callGetter returns the result of a method without arguments, or the zero Value if method is none.
func callGetter(method reflect.Value) reflect.Value {
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return reflect.Value{}
	}
	return method.Call(nil)[0]
}

// pqPID reads a field, because lib/pq has no getter.
func pqPID(conn reflect.Value) (pid int64, known bool) {
	fields := reflect.Indirect(conn)
	if fields.Kind() != reflect.Struct || fields.Type().PkgPath() != "github.com/lib/pq" {
		return 0, false
	}
	for _, name := range []string{"pid", "processID"} {
		field := fields.FieldByName(name)
		if field.CanInt() {
			return field.Int(), true
		}
	}
	return 0, false
}
