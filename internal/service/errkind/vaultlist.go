package errkind

// Headers of ListVaults, by which a client tells "not here" from "absent".
const (
	// CompleteHeader, with the value "true", asks for an error instead of a list that may lack a vault of the region.
	CompleteHeader = "Graven-Complete"
	// ElsewhereHeader is in the response to such a request, once for each other region with vaults. Its value has the
	// form of a query, with "region" and an optional "url".
	ElsewhereHeader = "Graven-Elsewhere"
)
