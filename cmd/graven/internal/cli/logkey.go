package cli

import "slices"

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

// RelaxKey treats a key on the command line like a setting, for a command that is not about the chosen vault alone.
// The key then binds only the log whose origin it names.
func (c *Config) RelaxKey() {
	if c.LogKeySetting == "" {
		c.LogKeySetting = c.KeyFlag()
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
