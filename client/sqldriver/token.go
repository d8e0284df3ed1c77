package sqldriver

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/util/cleartext"
)

// tokenAsPassword returns the hook that gives a new connection the present token. It refuses a configuration that may
// reach another machine without TLS, as the default sslmode does.
func tokenAsPassword(conf *pgx.ConnConfig, token func(context.Context) (string, error)) (func(context.Context, *pgx.ConnConfig) error, error) {
	for _, to := range append([]*pgconn.FallbackConfig{{Host: conf.Host, Port: conf.Port, TLSConfig: conf.TLSConfig}}, conf.Fallbacks...) {
		if network, address := pgconn.NetworkAddress(to.Host, to.Port); network == "tcp" && to.TLSConfig == nil {
			if cleartext.Check("http://"+strings.ReplaceAll(address, "%", "%25")) != nil {
				return nil, fmt.Errorf("sqldriver: Database: %w; set sslmode=verify-full for %s", cleartext.ErrRefused, address)
			}
		}
	}
	return func(ctx context.Context, conf *pgx.ConnConfig) error {
		password, err := token(ctx)
		conf.Password = strings.TrimSpace(strings.TrimPrefix(password, "\ufeff"))
		return err
	}, nil
}
