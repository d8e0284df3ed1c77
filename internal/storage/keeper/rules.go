package keeper

import (
	"io/fs"
	"path"
	"regexp"
	"strings"

	"graven/internal/storage/fsx"
	"graven/internal/util/lazy"
)

// place is where a name of a store's folder lies.
type place struct {
	top    string // vaults or incoming, or in a node's store also aside or cluster
	vault  string // folder of the vault or of one in the making; empty: of the store itself
	rest   string // the name in there; empty: the folder itself
	making bool   // it is below a folder that has no published name yet, and so nobody's
	evicts bool   // the store may evict blocks
}

const (
	lockName    = "lock"
	vaultsName  = "vaults"
	asideName   = "aside"    // replicas that a node has retired
	clusterName = "cluster"  // a node's own state
	spoolsName  = "incoming" // what has arrived of a delta for each mirror
	making      = ".new-"    // begins names in the making (docs/format.md §1)
)

// The folders of a vault's secrets (docs/format.md §1).
const (
	keyringFolder = "meta/keys/data/"
	privateKeys   = "meta/keys/priv/"
)

var vaultName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// asideVault matches the name of a retired replica. Its first group is the vault's name.
var asideVault = lazy.Regexp(`^([a-z0-9][a-z0-9._-]{0,62})-[1-9][0-9]*$`)

// placeOf reports false for names that the worker has no business with.
func placeOf(name string, node bool) (p place, ok bool) {
	if !fs.ValidPath(name) {
		return p, false
	}
	top, rest, _ := strings.Cut(name, "/")
	if p.top = top; top == clusterName {
		p.rest = rest
		return p, node && rest != ""
	}
	if top == spoolsName {
		p.rest = rest
		return p, vaultName.MatchString(rest)
	}
	p.vault, p.rest, _ = strings.Cut(rest, "/")
	if top == asideName {
		return p, node && asideVault().MatchString(p.vault)
	}
	if top != vaultsName || !vaultName.MatchString(p.vault) && !strings.HasPrefix(p.vault, making) {
		return p, false
	}
	p.making = p.rest != "" && strings.Contains("/"+path.Dir(path.Join(p.vault, p.rest))+"/", "/"+making)
	return p, true
}

// shares reports whether two names are in the same vault, or both in cluster/. No file goes from one to another.
func (p place) shares(other place) bool { return p.top == other.top && p.vault == other.vault }

var rules = fsx.VaultRules()

// may reports whether something may happen to a name.
func (p place) may(v fsx.Verb) bool {
	if p.evicts && p.vault != "" && stubRules.Allows(v, p.rest) {
		return true
	}
	switch p.top {
	case clusterName: // nothing in it is sealed
		return true
	case spoolsName: // no name leads into a vault or out of one
		return v == fsx.Append || v == fsx.Discard
	case asideName: // only keys change, so that a shred or a rotation reaches every copy of one
		if strings.HasPrefix(p.rest, privateKeys) {
			return v == fsx.Discard && rules.Allows(v, p.rest)
		}
		return strings.HasPrefix(p.rest, keyringFolder) && v&(fsx.Replace|fsx.Discard) != 0 && rules.Allows(v, p.rest)
	}
	return p.making || p.rest != "" && rules.Allows(v, p.rest)
}

// inVault reports whether a name is in a vault that has been published and not retired.
func (p place) inVault() bool { return p.top == vaultsName && !p.making }

// temporary reports whether a name is one in the making itself, of something that may be published
// or replaced.
func (p place) temporary() bool {
	if p.rest == "" {
		return strings.HasPrefix(p.vault, making)
	}
	return strings.HasPrefix(path.Base(p.rest), making) && p.may(fsx.Discard)
}

// creatable reports whether a file may be made under a name.
func (p place) creatable() bool { return p.may(fsx.Append) || p.temporary() }

// removable reports whether a name may be taken away.
func (p place) removable() bool { return p.temporary() || p.may(fsx.Discard) }

// linkable reports whether the file old, at from, may get the second name new, at to.
func linkable(old, new string, from, to place) bool {
	source := from.temporary() && becomes(old, new) || from.may(fsx.Source)
	return from.shares(to) && source && to.may(fsx.Publish)
}

// becomes reports whether a temporary name is that of another name of the same folder.
func becomes(temporary, name string) bool {
	from, old := path.Split(temporary)
	to, new := path.Split(name)
	_, target, ok := strings.Cut(strings.TrimPrefix(old, making), "-")
	return ok && strings.HasPrefix(old, making) && from == to && target == new
}

// sealed reports whether a name is one that a file gets for good.
func (p place) sealed() bool {
	return p.inVault() && (strings.HasPrefix(p.rest, "blocks/sealed/") || strings.HasPrefix(p.rest, "blocks/healed/"))
}
