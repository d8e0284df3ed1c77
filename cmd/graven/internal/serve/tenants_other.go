//go:build !linux

package serve

import (
	"context"

	"graven/cmd/graven/internal/cli"
)

func serveTenants(context.Context, *cli.App, *serveOptions) error {
	return cli.Usage("--tenants is supported only on Linux: run a separate server for each tenant")
}

func takePart(context.Context, *cli.App, *serveOptions) error {
	return cli.Usage("--part is supported only on Linux")
}
