// Package browser tests the gate's page in Chromium. With SCREENSHOTS=DIR, the tests save a picture of every state.
package browser
