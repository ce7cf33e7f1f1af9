package nodejs

import "testing"

// It is not parallel, because its crowds would stall the other tests' short leases.
func TestBatches(t *testing.T) {
	runCases(t, "testdata/batches.mjs", []programCase{
		{name: "few callers", want: "held 3 x DELETE?serial, 3 x PUT?wait=1.000"},
		{name: "many callers", want: "held free 1 x batch of 64 create, 1 x batch of 64 delete"},
		{name: "limits of batches", want: "held free 10 x PUT?wait=1.000, 8 x batch of 100 create"},
		{name: "first release", want: "true 1 x DELETE?serial, 1 x batch of 4 delete"},
		{name: "one key", want: "1 1 x batch of 8 create true"},
		{
			name: "results of their own",
			want: "unavailable invalid invalid lease_lost held held held\ntaken true 1 x batch of 4 delete, 1 x batch of 7 create",
		},
		{name: "abort before the batch", want: "aborted held 1 x batch of 4 create, 1 x batch of 4 delete"},
		{name: "abort just before the response", want: "aborted held 1 x batch of 5 create"},
		{
			name: "abort during the batch",
			want: "aborted held held 4 x PUT, 1 x batch of 5 create, 1 x batch of 6 create, 1 x batch of 6 delete none\nheld 1 x batch of 6 delete",
		},
		{name: "lost creations", want: "true free 4 x PUT, 1 x batch of 4 create"},
		{name: "lost releases", want: "held free 4 x DELETE?serial, 1 x batch of 4 delete"},
		{name: "late releases", want: "released 1 x batch of 4 create, 1 x batch of 4 delete\nheld"},
		{name: "proxies without batches", want: "held held free 1 x batch of 4 create"},
		{name: "creations behind a foreign page", want: "held none"},
		{name: "wrong token", want: "unauthorized 1 x batch of 4 create"},
		{name: "silent member", want: "4 held 1 x batch of 4 create true"},
		{name: "different settings", want: "held\na:a0 b:b0\na:a1 b:b1"},
		{name: "different waits", want: "held held wait_timeout 1 x batch of 4 create, 1 x batch of 6 create"},
		{name: "async contexts", want: "seat-0:true seat-1:false seat-2:false seat-3:false 1 x batch of 4 create"},
		{name: "dead waiters", prepare: bypassProxy, want: "held"},
		{name: "untrusted certificate", prepare: serveTLS, want: "untrusted_server held"},
	})
}

func bypassProxy(s *shop) {
	s.env = append(s.env, "SERVER_URL="+s.server.URL())
}
