package archive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// A large index keeps its files, its keeps and its manifest as the entries of a map, which is stored in layers. A layer has
// a line "KEY\tVALUE" for each entry that it changes, and an empty value removes one. Each backup adds one layer, which
// may also replace the newest of the others. See docs/decisions/0060.
const (
	layerFolder = "layers/"
	// layersAbove is the greatest number of files for which index and manifest are uploaded whole.
	layersAbove = 100
	// layersHead begins the object backup.txt of such an archive. join.sh reads the rest.
	layersHead = "# graven-backup layers\n# To get the manifest, run: sh join.sh\n"
)

var layerKey = regexp.MustCompile(`^layers/[0-9a-f]{64}\.txt$`)

func layerName(hash string) string { return layerFolder + hash + ".txt" }

// entry is a value, and the position of the newest layer that has its key.
type entry struct {
	value string
	layer int
}

// flatten returns what layers store of an index. The keys of the manifest's parts sort in the order of its text.
func (x *index) flatten() (map[string]string, error) {
	values := make(map[string]string, 2*len(x.Files)+len(x.Keeps))
	end := strings.LastIndex(x.Manifest, "\n# end ")
	if end < 0 || strings.Contains(x.Manifest, "\t") {
		return nil, unexpected("its manifest is malformed")
	}
	oneLine := func(text string) string { return strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\t") }
	parts := strings.Split(x.Manifest[:end], "\n# length ")
	values["head"], values["tail"] = oneLine(parts[0]), oneLine(x.Manifest[end+1:])
	for _, lines := range parts[1:] {
		_, name, _ := strings.Cut(lines, "  ")
		values["sum "+name] = "# length " + oneLine(lines)
	}
	var errs error
	add := func(key string, value any) {
		text, err := json.Marshal(value)
		values[key], errs = string(text), errors.Join(errs, err)
	}
	for _, f := range x.Files {
		if f.dropTail(); f.Name != manifestFile {
			add("file "+f.Name, f)
		}
	}
	for group, keep := range x.Keeps {
		add("keep "+group, keep)
	}
	for key := range values {
		if strings.ContainsAny(key, "\t\n") {
			return nil, unexpected("it has the name %.200q", key)
		}
	}
	return values, errs
}

// inflate adds to an index what its entries say.
func (x *index) inflate() (err error) {
	var manifest strings.Builder
	x.Keeps = map[string]backupwire.Keep{}
	for _, key := range slices.Sorted(maps.Keys(x.entries)) {
		value := x.entries[key].value
		switch kind, name, _ := strings.Cut(key, " "); {
		case value == "":
		case kind == "head", kind == "sum", kind == "tail":
			manifest.WriteString(strings.ReplaceAll(value, "\t", "\n") + "\n")
		case kind == "file":
			var f file
			if err = json.Unmarshal([]byte(value), &f); err == nil && f.Name != name {
				err = errors.New("it describes another file")
			}
			x.Files = append(x.Files, f)
		case kind == "keep":
			var keep backupwire.Keep
			err = json.Unmarshal([]byte(value), &keep)
			x.Keeps[name] = keep
		default:
			err = errors.New("its kind is unknown")
		}
		if err != nil {
			return fmt.Errorf("the entry %.200q: %w", key, err)
		}
	}
	x.Manifest = manifest.String()
	x.sortFiles()
	return x.check()
}

// bareManifest returns a manifest without files and signatures. It lets a vault check that it continues a backup whose
// layers are lost.
func bareManifest(manifest string) string {
	head, _, _ := strings.Cut(manifest, "\n#>\n")
	_, head, _ = strings.Cut(head, "\n")
	head = "# graven-backup 2\n" + head + "\n#>\n"
	return fmt.Sprintf("%s# end 0 %x\n", head, sha256.Sum256([]byte(head)))
}

// stack returns the layer that turns old, the entries of so many layers, into values. It follows the first keep of them.
// Its text is empty if nothing has changed.
//
// A layer stays while it has more entries in force than all later ones together. So there are few layers, and an entry that
// does not change is uploaded again only when its layer doubles.
func stack(old map[string]entry, layers int, values map[string]string) (entries map[string]entry, keep int, text []byte) {
	entries = make(map[string]entry, len(values))
	for key, value := range values {
		entries[key] = entry{value, layers}
	}
	inForce, unchanged := make([]int, layers), 0
	for key, e := range old {
		if e.value == values[key] {
			entries[key] = e
			inForce[e.layer]++
			unchanged++
		} else {
			entries[key] = entry{values[key], layers}
		}
	}
	if keep = layers; unchanged == len(entries) {
		return entries, keep, nil
	}
	later := 0
	for i, n := range slices.Backward(inForce) {
		if n <= later {
			keep = i
		}
		later += n
	}
	var keys []string
	for key, e := range entries {
		if keep == 0 && e.value == "" {
			delete(entries, key)
		} else if e.layer >= keep {
			entries[key], keys = entry{e.value, keep}, append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		text = fmt.Appendf(text, "%s\t%s\n", key, entries[key].value)
	}
	return entries, keep, text
}

// storeManifest uploads the manifest, or the new layer and the list of layers. The other files must have their locks.
func (p *pass) storeManifest() (err error) {
	x, text := p.next, p.next.Manifest
	if len(p.next.Files) > p.layersAbove || p.last.index != nil && len(p.last.Layers) > 0 {
		if text, err = p.storeLayer(); err != nil {
			return err
		}
	}
	if err := p.takeText(manifestFile, text); err != nil {
		return err
	}
	x.sortFiles()
	return p.relock(append(slices.Clone(x.Layers), *x.file(manifestFile)))
}

func (p *pass) storeLayer() (list string, err error) {
	x, below := p.next, p.last.index
	values, err := x.flatten()
	if err != nil {
		return "", err
	}
	if below == nil || below.entries == nil || slices.ContainsFunc(below.Layers, func(f file) bool { return p.lacks[f.Name] }) {
		below = &index{}
	}
	entries, keep, text := stack(below.entries, len(below.Layers), values)
	x.entries = entries
	for _, f := range below.Layers[:keep] {
		x.Layers = append(x.Layers, f.clone())
	}
	if len(text) > 0 {
		hash := record.IDOf(text).Hex()
		stored, err := p.put(upload{key: layerName(hash), hash: hash, size: int64(len(text)), data: text})
		if err != nil {
			return "", err
		}
		x.Layers = append(x.Layers, file{Name: stored.Key, Size: stored.Size, SHA256: hash, Parts: []part{stored}})
	}
	list = layersHead
	for _, f := range x.Layers {
		list += "# layer " + f.Name + "\n"
	}
	return list, nil
}

// withLayers returns an index with what its layers hold. damaged remembers failures, because many indexes share a layer.
func (d folder) withLayers(ctx context.Context, root *index, damaged map[string]error) (*index, error) {
	if len(root.Layers) == 0 {
		return root, nil
	}
	if i := slices.IndexFunc(root.Layers, func(f file) bool { return damaged[f.Name] != nil }); i >= 0 {
		return nil, damaged[root.Layers[i].Name]
	}
	x := *root
	x.Files, x.entries = slices.Clone(root.Files), map[string]entry{}
	for i, f := range x.Layers {
		text, err := d.layer(ctx, f.Parts[0])
		if err != nil {
			damaged[f.Name] = err
			return nil, err
		}
		for line := range strings.Lines(text) {
			key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			x.entries[key] = entry{value, i}
		}
	}
	if err := x.inflate(); err != nil {
		return nil, fmt.Errorf("%w: %.300s", base.ErrDamaged, err.Error())
	}
	return &x, nil
}

// layer reads a layer. A copy of a bucket has other version ids, so any version with the right hash will do.
func (d folder) layer(ctx context.Context, p part) (string, error) {
	read := func(o Object) (string, error) {
		body, _, err := d.objects.Get(ctx, d.full(o), 0, -1)
		if err != nil {
			return "", err
		}
		defer body.Close()
		text, err := io.ReadAll(io.LimitReader(body, p.Size+1))
		if err == nil && record.IDOf(text).Hex() != p.SHA256 {
			err = ErrNoObject
		}
		return string(text), err
	}
	if text, err := read(p.Object); !errors.Is(err, ErrNoObject) {
		return text, err
	}
	versions, err := d.list(ctx, p.Key)
	if err != nil {
		return "", err
	}
	for _, l := range versions {
		if text, err := read(l.Object); !errors.Is(err, ErrNoObject) {
			return text, err
		}
	}
	return "", fmt.Errorf("%w: %s is missing, or has other bytes", base.ErrDamaged, p.Key)
}
