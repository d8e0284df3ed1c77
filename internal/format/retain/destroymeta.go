package retain

// With [MetadataFeature], the S3 headers and tags of a version can be destroyed with it (docs/format.md §57).

import (
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// DestroyMetadataPrefix begins the facts that free the metadata of destroyed versions. The version's scope follows.
const DestroyMetadataPrefix = Prefix + "destroy-metadata/"

// DestroyMetadataKey returns the key of the fact that frees the metadata of a version.
func DestroyMetadataKey(version retention.Scope) string {
	return DestroyMetadataPrefix + ScopeText(version)
}

// destroyMetadata judges one fact under [DestroyMetadataPrefix].
func (j *factJudge) destroyMetadata(c change) error {
	destroysVersion := func(key string) bool {
		_, version, _ := ParseDestroyKey(key)
		return DestroyMetadataKey(version) == c.key
	}
	if j.tx.Ops[c.op].Size != 0 || !slices.ContainsFunc(j.destroyedKeys(), destroysVersion) {
		return c.malformed("it must be empty, and be put with the fact that destroys that version")
	}
	return nil
}

// metadataFact returns the key of the fact that would free a value, or "" if the value is not the metadata of a version.
func (a *Appraiser) metadataFact(u Use) (string, error) {
	if u.Op.Kind == record.OpPut && u.Op.Space == record.SpaceTags {
		return DestroyMetadataKey(retention.Scope{Kind: retention.OfVersion, Value: string(u.Op.Key)}), nil
	}
	if KindOf(u.Op) != ObjectMeta {
		return "", nil
	}
	version, err := a.objectOf(&u)
	if version == nil {
		return "", err
	}
	return DestroyMetadataKey(retention.VersionScope(version.Key, version.N)), nil
}

func isMetadataFact(key string) bool { return strings.HasPrefix(key, DestroyMetadataPrefix) }
