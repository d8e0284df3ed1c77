package serve

import (
	"graven"
	"graven/internal/server"
	"graven/internal/server/inspect"
	"graven/internal/server/optional"
)

// The server asks for these interfaces at run time, and does without the feature if one is missing.
var (
	_ server.Region         = (*node)(nil)
	_ server.MirrorCluster  = (*node)(nil)
	_ optional.VaultRemover = (*node)(nil)
	_ inspect.Store         = (*graven.Store)(nil)
)
