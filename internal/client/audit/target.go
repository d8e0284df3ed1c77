package audit

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/wire/ledgerpb"
)

// maxLogs bounds what the list of a server can make an auditor hold.
const maxLogs = 100_000

// target is a log between its rounds.
type target struct {
	url           string // its prefix in tlog-tiles
	server, vault string // empty: it is read by tlog-tiles alone
	said          string // its key, by the list of its server; empty: not asked yet
	busy          atomic.Bool
	seen          seen // guarded by Auditor.mu
}

// place is a URL of a whole server, or of a log of another program.
type place struct {
	url    string
	server bool // it has had vaults, and cannot turn into something of which less is checked
	listed bool // the last try to find out what is there went well
}

var vaultURL = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(https?://.+)/log/([a-z0-9][a-z0-9._-]{0,127})$`)
})

// name takes a URL of the options.
func (a *Auditor) name(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.ContainsAny(text, "?#") {
		return fmt.Errorf("%w: URL %q, expected a URL such as https://ledger.example or https://ledger.example/log/main", ErrOptions, text)
	}
	if text = strings.TrimRight(text, "/"); a.o.Tiles || vaultURL().MatchString(text) {
		a.add(text, "")
	} else {
		a.places = append(a.places, &place{url: text})
	}
	return nil
}

// add makes a log a target, unless it is one.
func (a *Auditor) add(url, said string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byURL[url] != nil {
		return
	}
	t := &target{url: url, said: said}
	if m := vaultURL().FindStringSubmatch(url); m != nil && !a.o.Tiles {
		t.server, t.vault = m[1], m[2]
	}
	a.byURL[url], a.targets = t, append(a.targets, t)
}

// recall adds the logs that were at the places before: a server does not get rid of the audit of a
// vault by leaving it out of its list.
func (a *Auditor) recall() error {
	if err := a.dir.MakeFolder(logsFolder); err != nil || len(a.places) == 0 {
		return err
	}
	entries, err := a.dir.ReadDir(logsFolder)
	for _, e := range entries {
		if !e.Dir {
			continue
		}
		k, err := a.readKept(a.dir.Sub(logsFolder + "/" + e.Name))
		if err != nil {
			return err
		}
		m := vaultURL().FindStringSubmatch(k.URL)
		for _, p := range a.places {
			if k.URL == p.url || m != nil && m[1] == p.url {
				p.server = m != nil
				a.add(k.URL, "")
			}
		}
	}
	return err
}

// explore adds the logs that are at a place now.
func (a *Auditor) explore(ctx context.Context, p *place) error {
	if !p.server {
		if a.byURL[p.url] != nil {
			return nil
		}
		if note, err := a.get(ctx, p.url+"/checkpoint"); err == nil {
			if _, err := proof.ParseNote(note); err == nil {
				a.add(p.url, "")
				return nil
			}
		}
	}
	vaults, err := a.list(ctx, p.url)
	if err != nil {
		err = fmt.Errorf("listing the server's vaults: %w", err)
	}
	if err != nil && len(vaults) == 0 {
		return err
	}
	if p.server = true; len(vaults) == 0 {
		return fmt.Errorf("%w: the server lists no vaults; use a token with the audit role", ErrDenied)
	}
	for _, v := range vaults {
		url := p.url + "/log/" + v.Name
		if m := vaultURL().FindStringSubmatch(url); m == nil || m[1] != p.url {
			return fmt.Errorf("the server lists %.80q, which is not a valid vault name", v.Name)
		}
		if len(a.targets) >= maxLogs && a.byURL[url] == nil {
			return fmt.Errorf("%w: more than %d logs; give some to another auditor", ErrOptions, maxLogs)
		}
		a.add(url, saidKey(v))
	}
	return err
}

// completeHeader says in a response whether a list of vaults is complete, and in a request that it must be.
const completeHeader = "Graven-Complete"

// list asks a server for its vaults. Nobody proves that these are all. If a cluster node cannot catch up, the
// vaults that it has come with an error.
func (a *Auditor) list(ctx context.Context, server string) ([]*ledgerpb.Vault, error) {
	api, _, err := client.Raw(client.Options{URL: server, Token: a.o.Token, HTTP: a.http})
	if err != nil {
		return nil, err
	}
	list, err := api.ListVaults(ctx, connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
	if err != nil {
		return nil, err
	}
	if list.Header().Get(completeHeader) != "false" {
		return list.Msg.Vaults, nil
	}
	request := connect.NewRequest(&ledgerpb.ListVaultsRequest{})
	request.Header().Set(completeHeader, "true")
	complete, err := api.ListVaults(ctx, request)
	if err != nil {
		return list.Msg.Vaults, err
	}
	return complete.Msg.Vaults, nil
}

// saidKey is the log's key in a list; empty: there is none.
func saidKey(v *ledgerpb.Vault) string {
	for _, text := range v.Vkeys {
		if k, err := proof.ParseVKey(text); err == nil && k.Type() == proof.TypeEd25519 {
			return text
		}
	}
	return ""
}

// given returns the keys of the options that count at a URL: those that name it, or else those of an
// origin, or all if that is empty.
func (a *Auditor) given(url, origin string) []proof.VKey {
	var bound, named []proof.VKey
	for _, l := range a.o.Logs {
		if strings.TrimRight(l.URL, "/") == url {
			bound = append(bound, l.Key)
		} else if origin == "" || l.Key.Name() == origin {
			named = append(named, l.Key)
		}
	}
	if bound != nil {
		return bound
	}
	return named
}

// firstKey chooses the key of a vault that is not known yet.
func (r *round) firstKey(ctx context.Context) (string, error) {
	if len(r.o.Logs) == 0 && !r.o.TrustFirstKey {
		return "", fmt.Errorf("%w: the log's verifier key is not known; give it, or choose to trust the first key seen", ErrOptions)
	}
	said := r.target.said
	if said == "" {
		vaults, err := r.list(ctx, r.target.server)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(vaults, func(v *ledgerpb.Vault) bool { return v.Name == r.target.vault })
		if i < 0 {
			return "", fmt.Errorf("%w: the server shows no vault %q to this token", ErrDenied, r.target.vault)
		}
		if said = saidKey(vaults[i]); said == "" {
			return "", errors.Join(ErrAway, fmt.Errorf("the server cannot open the vault: %.200q", vaults[i].NotWritable))
		}
	}
	origin, _, _ := strings.Cut(said, "+")
	switch keys := r.given(r.URL, origin); {
	case slices.ContainsFunc(keys, func(k proof.VKey) bool { return k.String() == said }):
	case len(keys) > 0:
		return keys[0].String(), nil // a handover may lead from there
	case !r.o.TrustFirstKey:
		return "", fmt.Errorf("%w: no key was given for %q; ask the log's operator whether its key is %s", ErrKey, origin, said)
	default:
		r.o.Logger.Warn("trusting the key that the server reports; from now on the log must have this key", "url", r.URL, "vkey", said)
	}
	return said, nil
}
