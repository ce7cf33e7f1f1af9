package admin

import "time"

// Certificate is the expiry of the certificates that one setting names.
type Certificate struct {
	Setting  string // TLS_CERT, PEER_TLS_CERT or PEER_TLS_CA
	NotAfter time.Time
}

// Disk is the file system of the directory that one setting names.
type Disk struct {
	Setting    string // DATA_DIR or AUDIT_DIR
	Free, Size uint64 // in bytes; Free excludes what is reserved for root
}

func (p page) resources(s *Numbers) {
	for _, c := range s.Certificates {
		p.gauge("certificate_not_after_timestamp_seconds", float64(c.NotAfter.Unix()), c.Setting)
	}
	for setting, failed := range s.ReloadFailed {
		p.flag("certificate_reload_failed", failed, setting)
	}
	p.flag("peer_certificate_broken", s.PeerCertificateBroken)
	p.flag("disk_stalled", s.DiskStalled)
	p.flag("disk_damaged", s.DiskDamaged)
	p.counter("disk_damage_found_total", float64(s.DiskDamageFound))
	for _, d := range s.Disks {
		p.gauge("disk_free_bytes", float64(d.Free), d.Setting)
		p.gauge("disk_size_bytes", float64(d.Size), d.Setting)
	}
}
