// Package databases tries package fence on real databases: PostgreSQL, MariaDB, MySQL and SQLite. It is a module of its own, so
// that their drivers burden nobody. It has no code but tests, which skip a database that is not installed.
package databases
