package server

import "slices"

// RouteBodies says of each plain route whether it takes a body.
func (s *Server) RouteBodies() map[string]bool {
	takes := map[string]bool{}
	for _, route := range slices.Concat(s.adminRoutes(), s.dataRoutes(), s.eventRoutes()) {
		takes[route.Pattern] = route.Body != nil
	}
	return takes
}
