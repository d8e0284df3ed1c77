package retain

import (
	"strconv"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Tagged returns the version that a value in [record.SpaceTags] describes. Its Op is nil for any other value, if that
// version did not exist then, and in a log without [Lookups].
func (r *Reader) Tagged(u Use) (Use, error) {
	if r.finder == nil || u.Op.Kind != record.OpPut || u.Op.Space != record.SpaceTags {
		return Use{}, nil
	}
	key, n, err := r.finder.versionNamed(string(u.Op.Key))
	if err != nil || len(key) == 0 {
		return Use{}, err
	}
	v, err := r.finder.Write(record.SpaceUser, key, n)
	if err != nil || !v.Live || v.Seq > u.Seq {
		return Use{}, err
	}
	return r.finder.put(record.SpaceUser, key, v.Seq)
}

// versionNamed is the inverse of [HiddenKey]. The key is empty if there is none.
func (f *finder) versionNamed(name string) (key []byte, n uint64, err error) {
	stem := strings.TrimRight(name, "0123456789")
	n, _ = strconv.ParseUint(name[len(stem):], 10, 64) // no version has the number that an error gives
	if spelled, is := strings.CutSuffix(stem, "@"); is {
		return []byte(spelled), n, nil
	}
	if f.hashed == nil {
		f.hashed, err = f.hashedKeys()
	}
	return f.hashed[stem], n, err
}

// hashedKeys lists all keys, because no index leads from a hash to its key.
func (f *finder) hashedKeys() (map[string][]byte, error) {
	hashed := map[string][]byte{}
	for key, err := range f.Keys(record.SpaceUser, nil) {
		if err != nil {
			return nil, err
		}
		first := retention.VersionScope(key, 1)
		if _, spelled := first.VersionKey(); !spelled {
			hashed[strings.TrimSuffix(first.Value, "1")] = key
		}
	}
	return hashed, nil
}
