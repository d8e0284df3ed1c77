package serve

import "graven/internal/server"

// The server asks for these interfaces at run time, and does without the feature if one is missing.
var (
	_ server.Region        = (*node)(nil)
	_ server.MirrorCluster = (*node)(nil)
	_ server.VaultRemover  = (*node)(nil)
)
