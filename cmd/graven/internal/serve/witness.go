package serve

import (
	"log/slog"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/oversight/witness"
)

func witnessCommand(a *cli.App) *cobra.Command {
	var o watchOptions
	cmd := &cobra.Command{
		Use:   "witness --dir DIR --logs FILE [--name NAME] [--listen ADDRESS] [--tls-cert FILE --tls-key FILE]",
		Short: "Run a witness, which cosigns checkpoints of append-only logs",
		Long: "Run a witness (C2SP tlog-witness), which cosigns the checkpoints of Graven vaults and other\n" +
			"transparency logs. Each log sends its checkpoints to the witness, with a proof that it has only been\n" +
			"appended to since the previous one. Clients that require the witness's cosignature therefore all see\n" +
			"the same history. See \"graven manual cosigning\".\n\n" +
			"FILE is a C2SP tlog-policy file with one `log VKEY` line for each log, followed by `quorum none`.\n" +
			"DIR holds the witness's signing keys, which are created on the first start, and the last checkpoint\n" +
			"cosigned for each log. Never restore an older copy of DIR: the witness could then cosign a second\n" +
			"history.\n\n" +
			"If a log presents two histories, the witness refuses to cosign the second and saves the evidence.\n" +
			"Its exit code is then 1. Listening on a non-loopback address requires TLS.",
		Example: "  graven witness --dir w1 --logs logs.policy --name witness.example/w1 &\n" +
			"  graven witness --dir w1 --logs logs.policy --listen :443 --tls-cert tls.crt --tls-key tls.key",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return watch(cmd.Context(), a, &o, func(host base.Host, logs []proof.PolicyLog, keys base.Options, logger *slog.Logger) (watcher, error) {
				return witness.Open(host, witness.Options{Logs: logs, Origins: o.origins, Name: o.name, Keys: keys, Logger: logger})
			})
		},
	}
	o.add(cmd.Flags(), "127.0.0.1:7420")
	return a.MarkService(cmd)
}
