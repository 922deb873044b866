package info

import "encoding/json"

// taggedServer has the fields and tags of [Server] without its JSON methods.
type taggedServer Server

// serverJSON overrides the two fields whose JSON form a struct tag cannot express.
type serverJSON struct {
	*taggedServer
	Role          string
	FailoverStage string `json:"Handover"`
}

// MarshalJSON encodes the fields that diagnosis uses.
func (s Server) MarshalJSON() ([]byte, error) {
	return json.Marshal(serverJSON{(*taggedServer)(&s), s.RoleName(), s.FailoverStage()})
}

// UnmarshalJSON decodes what MarshalJSON of any version wrote.
func (s *Server) UnmarshalJSON(text []byte) error {
	j := serverJSON{taggedServer: (*taggedServer)(s)}
	err := json.Unmarshal(text, &j)
	s.Role, s.FailoverState = ParseRole(j.Role), j.FailoverStage
	return err
}
