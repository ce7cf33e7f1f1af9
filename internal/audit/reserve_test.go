package audit

import "testing"

func TestWhichVolumesShareTheirSpace(t *testing.T) {
	const free = 100 << 20
	for name, c := range map[string]struct {
		audit, data volume
		shared      bool
	}{
		"one device with a quota": {volume{device: 1, freeBytes: free}, volume{device: 1, freeBytes: free / 2}, true},
		"volumes of one pool":     {volume{device: 1, freeBytes: free}, volume{device: 2, freeBytes: free - 4096}, true},
		"volumes of two pools":    {volume{device: 1, freeBytes: free}, volume{device: 2, freeBytes: free / 2}, false},
		"an overlay on the disk":  {volume{device: 1, freeBytes: free}, volume{device: 2, freeBytes: free, selfContained: true}, true},
		"two equal disks": {
			volume{device: 1, freeBytes: free, selfContained: true}, volume{device: 2, freeBytes: free, selfContained: true}, false,
		},
	} {
		if got := c.audit.sharesSpace(c.data); got != c.shared {
			t.Errorf("%s: shared is %v", name, got)
		}
	}
}
