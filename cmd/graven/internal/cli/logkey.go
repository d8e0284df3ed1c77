package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
)

// noteSourceOfKey records where the setting log-key comes from.
func (c *Config) noteSourceOfKey() {
	key := c.sourceOf("log-key")
	c.LogKeySetting = key.origin("log-key")
	c.LogKeyInStore = key.inStore
}

// UseOwnKey makes the value of a command's own --vkey, unless it is empty, the log's key in place of any setting.
func (c *Config) UseOwnKey(value string) {
	if value != "" {
		c.LogKey, c.LogKeySetting = value, ""
	}
}

// WarnOfKey says once what the log's key was not used for. Unlike [App.Warn], it adds nothing to the JSON of a write.
func (a *App) WarnOfKey(text string) {
	w := &a.root().keyWarnings
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.printed, text) {
		w.printed = append(w.printed, text)
		a.Talk("warning: %s", OneLine(text))
	}
}

// ReadLogKeys is [App.ReadVKey] for the keys of several logs. The text has keys or files, each on a line, or keys
// separated by spaces. Only the first key of each origin counts. The result is not empty, and not yet validated.
func (a *App) ReadLogKeys(ctx context.Context, text string) (keys []string, err error) {
	for item := range strings.Lines(text) {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		if name := a.Conf.Env.ExpandHome(strings.TrimPrefix(item, "@")); item[0] == '@' || existsAsFile(name) && !isLogKey(item) {
			content, err := ReadText(ctx, name, saved.MaxKeys)
			if err != nil {
				return nil, err
			}
			if item = string(content); len(logKeysIn(nil, item)) == 0 {
				_, err := a.pickFromFile(name, content, []byte{proof.TypeEd25519})
				return nil, cmp.Or(err, Usage("%s has no Ed25519 verifier key of a log", name))
			}
		}
		keys = logKeysIn(keys, item)
	}
	if len(keys) > 0 {
		return keys, nil
	}
	key, err := a.ReadVKey(ctx, text, proof.TypeEd25519) // it explains what is wrong
	return []string{key}, err
}

func isLogKey(text string) bool {
	_, err := proof.NewVerifier(text)
	return err == nil
}

// logKeysIn appends the logs' keys in a text, if their origins are new.
func logKeysIn(keys []string, text string) []string {
	for word := range strings.FieldsSeq(text) {
		key, err := saved.ReadVKey(strings.NewReader(word), proof.TypeEd25519)
		origin, _, _ := strings.Cut(key, "+")
		if err == nil && !slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(k, origin+"+") }) {
			keys = append(keys, key)
		}
	}
	return keys
}
