//go:build !linux

package main

import "context"

func (a *app) serveTenants(context.Context, *serveOptions) error {
	return usage("--tenants is supported only on Linux: run a separate server for each tenant")
}

func (a *app) takePart(context.Context, *serveOptions) error {
	return usage("--part is supported only on Linux")
}
