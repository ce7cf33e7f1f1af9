package settings

import (
	"strings"
	"testing"
)

func TestMetricsTokenMustNotBeTheAdminToken(t *testing.T) {
	const token = "one-token-for-both-uses"
	_, _, err := Load(nil, []string{"ADMIN_TOKEN=" + token, "METRICS_TOKEN=" + token})
	if err == nil || !strings.Contains(err.Error(), "equals the admin token") || strings.Contains(err.Error(), token) {
		t.Errorf("got %v", err)
	}
}
