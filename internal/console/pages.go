package console

import "slices"

// page is the data of a template.
type page struct {
	Name, Title string
	Place       string // its entry in the side bar
	Tab         string // its label among the pages of that place; empty for a page about one item
	OfVault     bool   // it requires a vault
	Vault       string // a valid name, or empty
	Tenant      string // empty on a server without tenants
	SignIn      bool   // there is a [Provider]
}

// pages are in the order of the side bar and the tabs. A name is the page's address, and must not change.
var pages = []page{
	{Name: "overview", Title: "Overview", Place: "Overview"},
	{Name: "keys", Title: "Documents", Place: "Documents", Tab: "Folders", OfVault: true},
	{Name: "search", Title: "Search", Place: "Documents", Tab: "Search", OfVault: true},
	{Name: "upload", Title: "Upload", Place: "Documents", Tab: "Upload", OfVault: true},
	{Name: "key", Title: "Document", Place: "Documents", OfVault: true},
	{Name: "tables", Title: "Tables", Place: "Tables", OfVault: true},
	{Name: "row", Title: "Row", Place: "Tables", OfVault: true},
	{Name: "events", Title: "Events", Place: "Events", OfVault: true},
	{Name: "log", Title: "Activity", Place: "Activity", Tab: "Changes", OfVault: true},
	{Name: "reads", Title: "Reads", Place: "Activity", Tab: "Reads", OfVault: true},
	{Name: "compare", Title: "Compare", Place: "Activity", Tab: "Compare two dates", OfVault: true},
	{Name: "record", Title: "Record", Place: "Activity", OfVault: true},
	{Name: "holds", Title: "Legal holds", Place: "Compliance", Tab: "Legal holds", OfVault: true},
	{Name: "erase", Title: "Erasures", Place: "Compliance", Tab: "Erasures", OfVault: true},
	{Name: "expiry", Title: "Expiry", Place: "Compliance", Tab: "Expiry", OfVault: true},
	{Name: "retention", Title: "Retention", Place: "Compliance", Tab: "Retention", OfVault: true},
	{Name: "approvals", Title: "Approvals", Place: "Compliance", Tab: "Approvals", OfVault: true},
	{Name: "access", Title: "Access", Place: "Compliance", Tab: "Access", OfVault: true},
	{Name: "verify", Title: "Verify a file", Place: "Verify a file"},
	{Name: "trust", Title: "Trust", Place: "Technical", Tab: "Trust"},
	{Name: "checkpoints", Title: "Checkpoints", Place: "Technical", Tab: "Checkpoints", OfVault: true},
	{Name: "storage", Title: "Storage", Place: "Technical", Tab: "Storage", OfVault: true},
	{Name: "charts", Title: "Charts", Place: "Technical", Tab: "Charts", OfVault: true},
	{Name: "login", Title: "Log in"},
}

// Places returns the first page of each entry in the side bar.
func (page) Places() []page {
	placed := slices.DeleteFunc(slices.Clone(pages), func(to page) bool { return to.Place == "" })
	return slices.CompactFunc(placed, func(a, b page) bool { return a.Place == b.Place })
}

// Reaches reports whether a link from p can name all that another page requires.
func (p page) Reaches(to page) bool { return !to.OfVault || p.Vault != "" }

// Tabs returns the pages that share a place with p, or nil if there is no choice.
func (p page) Tabs() []page {
	tabs := slices.DeleteFunc(slices.Clone(pages), func(to page) bool {
		return to.Place != p.Place || to.Tab == "" || !p.Reaches(to)
	})
	if p.Tab == "" || len(tabs) < 2 {
		return nil
	}
	return tabs
}
