// Package clientsuite tests every reservation client against the rules in client/RULES.md. It has only tests; see README.md.
package clientsuite
