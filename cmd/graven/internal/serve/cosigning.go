package serve

import (
	"graven/internal/oversight/cosign"
	"graven/internal/server"
)

// startCollector starts the collector that asks the witnesses of a store's vaults. If the store is a cluster
// node, the collector works together with those of the other nodes. A process that cannot dial by itself sets
// o.Transport. The caller closes the collector after the server and before the store.
func startCollector(store server.Store, o cosign.Options) *cosign.Collector {
	if n, ok := store.(*node); ok {
		return n.CollectCosignatures(o)
	}
	return cosign.New(o)
}
