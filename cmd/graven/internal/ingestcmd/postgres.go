package ingestcmd

import (
	"context"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

func postgresSource(*cli.App) source {
	f := pflag.NewFlagSet("postgres", pflag.ContinueOnError)
	f.String("publication", "", "PostgreSQL: follow the publication with this `NAME`")
	return source{
		schemes: []string{"postgres", "postgresql"},
		help:    "postgres://USER@HOST/DATABASE copies the tables of a publication, and then follows their changes.",
		example: "  graven ingest postgres://ledger@db.example.org/shop --publication ledger",
		flags:   f,
		run:     func(context.Context, string) error { return cli.Usage("PostgreSQL is not supported yet") },
	}
}
