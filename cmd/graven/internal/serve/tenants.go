package serve

//lint:file-ignore U1000 Only other systems than Linux use noTenants.

import (
	"context"

	"graven/cmd/graven/internal/cli"
)

// tenancy serves tenants. On Linux it has methods of its own, in place of the refusals. A file with a build constraint
// would make the linter compile the whole command for a second system.
type tenancy struct{ noTenants }

type noTenants struct{}

// Serve refuses --tenants.
func (noTenants) Serve(context.Context, *cli.App, *serveOptions) error {
	return cli.Usage("--tenants is supported only on Linux: run a separate server for each tenant")
}

// Check reports that refusal.
func (n noTenants) Check(ctx context.Context, p *preflight) {
	p.failed("tenants", n.Serve(ctx, p.app, p.options))
}

// TakePart refuses --part.
func (noTenants) TakePart(context.Context, *cli.App, *serveOptions) error {
	return cli.Usage("--part is supported only on Linux")
}
