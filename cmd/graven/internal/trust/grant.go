package trust

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/duration"
	"graven/internal/format/notice"
	"graven/internal/server"
)

func grantCommand(a *cli.App) *cobra.Command {
	var roles, tables []string
	var prefix, expires, cert, oidc, accessKey string
	var s3 bool
	cmd := &cobra.Command{
		Use:   "grant ACTOR [--role ROLE[,ROLE…]] [--table NAME=ACTION[,ACTION…]]… [--prefix PREFIX] [--expires AGE|TIME] [--s3] | grant list | grant revoke ACTOR|CREDENTIAL | grant tenant-key TENANT",
		Short: "Grant, list and revoke access through graven serve",
		Long: "Grant ACTOR access to the vault through graven serve, and print the access token. The token is shown\n" +
			"only once; the vault stores only its hash. With --cert or --oidc, the actor authenticates with a\n" +
			"client certificate or an ID token instead. With --s3, the actor gets an access key for S3 clients,\n" +
			"printed as two environment variables; see \"graven manual s3\".\n\n" +
			"--oidc-email names a person by a verified address. --oidc-group, --oidc-role and --oidc-claim name\n" +
			"many people: ACTOR is then only a label, and records name each person as SUBJECT@ISSUER.\n\n" +
			"Grants are records in the vault, in a separate key space, so the log shows who had which access and\n" +
			"since when. The roles are:\n\n" +
			"  append  write, and receive only a confirmation of the write\n" +
			"  read    read keys, values and proofs\n" +
			"  prove   get proofs, which show hashes, keys and sizes but no values\n" +
			"  audit   what read and prove allow, and the raw log, status, policy and backups; no changes\n" +
			"  admin   do anything in this vault\n\n" +
			"With --prefix, the roles apply only to keys with that prefix. A proof also reveals some other keys,\n" +
			"so a grant with a prefix needs the prove role in addition to read to get proofs. graven get, graven\n" +
			"list and the console need those proofs.\n\n" +
			"--table allows actions on one SQL table, view or sequence: select, insert, update, delete, ddl, or\n" +
			"all of them. NAME is written as in SQL; SCHEMA.* stands for everything in a schema, and * for everything.\n" +
			"The grant applies to whichever table has that name. In SQL, the role read allows select on all\n" +
			"tables, append allows insert, and both together allow everything.",
		Example: "  graven grant clerk --role read > clerk.token\n" +
			"  graven grant ci --role append,read,prove --prefix build/ --expires 90d\n" +
			"  graven grant shop --table orders=select,insert --table products=select\n" +
			"  graven grant auditor --role audit --cert auditor.example.com\n" +
			"  graven grant auditors --role audit --oidc-group \"https://login.example.com auditors\"\n" +
			"  graven grant backup --role append,read --s3 > backup.env\n" +
			"  graven grant list\n  graven grant revoke ci\n  graven grant revoke token:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			g := server.Grant{Actor: argv[0], Roles: roles, Prefix: prefix}
			var err error
			if g.Tables, err = parseTableGrants(tables); err != nil {
				return err
			}
			if g.Credential, err = peopleCredential(cmd.Flags()); err != nil {
				return err
			}
			token := ""
			switch {
			case g.Credential != "":
			case cert != "" && oidc != "":
				return cli.Usage("--cert and --oidc cannot be used together")
			case s3 && accessKey != "":
				return cli.Usage("--s3 makes a new access key and --access-key names an existing one; use only one of them")
			case (s3 || accessKey != "") && (cert+oidc != "" || len(tables) > 0):
				return cli.Usage("an S3 access key cannot be combined with --cert, --oidc or --table")
			case s3:
				g.Credential = server.S3Credential
			case accessKey != "":
				g.Credential = server.S3Credential + strings.TrimPrefix(accessKey, server.S3Credential)
				if g.Credential == server.S3Credential {
					return cli.Usage("--access-key %q: expected the AWS_ACCESS_KEY_ID that graven grant --s3 has printed", accessKey)
				}
			case cert != "":
				if !strings.Contains(cert, ":") {
					cert = "dns:" + cert
				}
				g.Credential = "cert:" + cert
			case oidc != "":
				g.Credential = "oidc:" + oidc
			default:
				token = server.NewToken()
				g.Credential = server.TokenCredential(token)
			}
			if expires != "" {
				if g.Expires, err = parseExpiry(expires, time.Now()); err != nil {
					return err
				}
			}
			if token != "" || s3 {
				if err := a.KeepOutputPrivate(); err != nil {
					return err
				}
			}
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				secret, err := v.Grant(cmd.Context(), &g)
				if len(roles)+len(tables) == 0 && errors.Is(err, base.ErrInvalid) {
					return cli.WithHint(err, "Choose what the actor may do with --role, for example: ", notice.Run("graven grant %s --role read", cli.Quote(cli.OneLine(argv[0]))))
				}
				if err != nil {
					return err
				}
				explainCredential(a, g.Credential)
				describeGrant(a, v, g, expires)
				warnIfUnprovable(a, g, token != "")
				return printGrant(a, g, cmp.Or(token, secret))
			})
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&roles, "role", nil, "roles to grant: "+strings.Join(server.Roles, ", "))
	f.StringArrayVar(&tables, "table", nil, "allow actions on a SQL table: NAME=ACTION[,ACTION…], with "+strings.Join(server.TableActions(), ", ")+" or all")
	f.StringVar(&prefix, "prefix", "", "limit the grant to keys with this prefix")
	f.StringVar(&expires, "expires", "", "when the grant expires: a time, a date (end of that day, UTC) or a duration (2h, 90d, 1y)")
	f.StringVar(&cert, "cert", "", "grant to the client certificate with this name: a host name, uri:…, dns:…, email:… or cn:…")
	f.StringVar(&oidc, "oidc", "", `grant to the OpenID Connect identity "ISSUER SUBJECT"`)
	for _, flag := range peopleFlags {
		f.String(flag.name, "", flag.help)
	}
	f.BoolVar(&s3, "s3", false, "make an access key for S3 clients, and print AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	f.StringVar(&accessKey, "access-key", "", "grant to an existing S3 access key id, to give it another vault or other roles")
	list := &cobra.Command{
		Use:         "list",
		Short:       "List the current grants",
		Example:     "  graven grant list",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listGrants(cmd.Context(), a) },
	}
	revoke := &cobra.Command{
		Use:     "revoke ACTOR|CREDENTIAL",
		Short:   "Revoke a grant",
		Example: "  graven grant revoke clerk",
		Long: "Revoke every grant of ACTOR in this vault, or the one of CREDENTIAL. These are the first and the last\n" +
			"column that graven grant list prints.",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				return revokeGrants(cmd.Context(), a, v, argv[0])
			})
		},
	}
	for _, c := range []*cobra.Command{list, revoke, tenantKeyCommand(a)} {
		c.DisableFlagsInUseLine = true
		cmd.AddCommand(c)
	}
	return cmd
}

// printGrant reports a new grant, with the token or the S3 secret that was made for it, if any.
func printGrant(a *cli.App, g server.Grant, secret string) error {
	out := map[string]any{"seq": g.Seq, "credential": g.Credential}
	if secret == "" {
		return a.Print(out, func(io.Writer) {})
	}
	if id, ok := strings.CutPrefix(g.Credential, server.S3Credential); ok {
		return printAccessKey(a, out, id, secret)
	}
	out["token"] = secret
	return a.Print(out, func(w io.Writer) { fmt.Fprintln(w, secret) })
}

// parseExpiry reads a time to come.
func parseExpiry(s string, now time.Time) (time.Time, error) {
	if t, err := duration.After(s, now); err == nil && t.After(now) {
		return t, nil
	}
	t, err := cli.ParseInstant(s)
	if err != nil || !t.After(now) {
		return t, cli.Usage("--expires %q: expected a time in the future, such as 90d or 2030-01-01", s)
	}
	return t, nil
}

func listGrants(ctx context.Context, a *cli.App) error {
	return target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		list, err := v.Grants()
		if err != nil {
			return err
		}
		slices.SortStableFunc(list, func(x, y server.Grant) int { return strings.Compare(x.Actor, y.Actor) })
		columns := []string{"actor", "roles", "prefix", "expires", "credential", "seq"}
		if slices.ContainsFunc(list, func(g server.Grant) bool { return len(g.Tables) > 0 }) {
			columns = append(columns, "tables")
		}
		l := a.Listing(columns...).
			Titled("ACTOR", "ROLES", "PREFIX", "ON EVERY TABLE", "ON SINGLE TABLES", "EXPIRES (UTC)", "CREDENTIAL")
		for _, g := range list {
			if l.Table != nil {
				if err := l.Table.Add(g.Actor, strings.Join(g.Roles, ","), cli.FormatKey([]byte(g.Prefix)),
					strings.Join(g.RoleActions(), ","), formatTableGrants(g.Tables), g.Expires, g.Credential); err != nil {
					return err
				}
				continue
			}
			item := map[string]any{"credential": g.Credential, "actor": g.Actor, "roles": g.Roles, "seq": g.Seq, "all_tables": g.RoleActions()}
			text := fmt.Sprintf("%s  %s", cli.OneLine(g.Actor), strings.Join(g.Roles, ","))
			if len(g.Tables) > 0 {
				item["tables"], item["roles"] = g.Tables, append([]string{}, g.Roles...)
				text = strings.TrimRight(text, " ") + "  " + cli.OneLine(formatTableGrants(g.Tables))
			}
			if g.Prefix != "" {
				item["prefix"] = g.Prefix
				text += "  " + cli.FormatKey([]byte(g.Prefix)) + "…"
			}
			if !g.Expires.IsZero() {
				item["expires"] = cli.FormatTime(g.Expires)
				text += "  until " + cli.FormatTime(g.Expires)
			}
			cells := []any{g.Actor, strings.Join(g.Roles, ","), g.Prefix, item["expires"], g.Credential, g.Seq, formatTableGrants(g.Tables)}
			if err := l.Print(item, func(w io.Writer) { fmt.Fprintf(w, "%s  %s\n", text, cli.OneLine(g.Credential)) }, cells[:len(columns)]...); err != nil {
				return err
			}
			if len(g.RoleActions()) > 0 && !a.JSON() && !a.CSV() { // scripts parse standard output
				a.Talk("  %s", rolesInSQL(g))
			}
		}
		return l.End(nil)
	})
}
