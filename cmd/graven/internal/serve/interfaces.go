package serve

import "graven/internal/server"

// The server asks for this interface at run time, and does without the feature if it is missing.
var _ server.VaultRemover = (*node)(nil)
