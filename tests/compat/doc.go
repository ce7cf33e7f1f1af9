// Package compat tests that this tree opens what every release has stored, and that it can be mixed with the latest release and
// rolled back to it. scripts/compat builds the releases and runs the tests.
package compat
