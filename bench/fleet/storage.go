package fleet

import "encoding/json"

// DataDir returns the node's data directory, which exists only with Options.Durable.
func (n *Node) DataDir() string { return n.dataDir() }

// SnapshotIndex returns the index of the node's newest snapshot, or 0 if it has none or does not respond.
func (n *Node) SnapshotIndex() uint64 {
	var status struct {
		Cluster struct {
			SnapshotIndex uint64 `json:"snapshot_index"`
		}
	}
	body, _, err := n.get("/status")
	if err != nil || json.Unmarshal(body, &status) != nil {
		return 0
	}
	return status.Cluster.SnapshotIndex
}
