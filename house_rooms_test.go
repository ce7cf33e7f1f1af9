package ticketing_test

// The lines of the import table for the calendar of rooms.
func init() {
	permitted["internal/urlpath"] = []string{}
	permitted["internal/router"] = []string{"internal/urlpath"}
	permitted["internal/calendar"] = []string{"internal/input", "internal/router"}
	permitted["internal/gate"] = append(permitted["internal/gate"], "internal/calendar", "internal/input", "internal/router", "internal/urlpath")
	permitted["cli/operator"] = append(permitted["cli/operator"], "internal/calendar", "internal/codes")
}
