package keeper

import "graven/internal/storage/fsx"

// Name is a name inside a published vault, with the keeper's rules for it. It is for others who
// change a store on behalf of code that they do not trust. The rules look only at names. The
// caller must see to what depends on the files, such as two names for one file.
type Name struct {
	Full  string // relative to the store's folder
	Vault string // the vault's folder, relative to the store's
	Rest  string // relative to the vault's folder; empty for the folder itself
	place place
}

// ParseName reports false unless name is the folder of a published vault, or is inside one.
func ParseName(name string) (Name, bool) {
	p, ok := placeOf(name, false)
	if !ok || !vaultName.MatchString(p.vault) {
		return Name{}, false
	}
	p.making = false // a temporary folder inside a vault needs no rights of its own
	return Name{Full: name, Vault: vaultsName + "/" + p.vault, Rest: p.rest, place: p}, true
}

// MayCreate reports whether a file may be made under the name.
func (n Name) MayCreate() bool { return n.place.creatable() }

// MayRemove reports whether the name may be taken away.
func (n Name) MayRemove() bool { return n.place.removable() }

// MayLink reports whether the file may be published under a second name.
func (n Name) MayLink(to Name) bool { return linkable(n.Full, to.Full, n.place, to.place) }

// MayReplace reports whether n is the temporary name of to, and may be renamed over it.
func (n Name) MayReplace(to Name) bool {
	return n.place.temporary() && becomes(n.Full, to.Full) && to.place.may(fsx.Replace)
}
