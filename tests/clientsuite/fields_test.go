package clientsuite

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// schemaChecks say how each schema of the OpenAPI description is shown to reach a client. A new schema needs a row here or in exempt.
var schemaChecks = map[string]func(*fieldCheck){
	"NewReservation":  func(c *fieldCheck) { c.sends("create cart keys=a") },
	"Renewal":         func(c *fieldCheck) { c.sends("renew") },
	"CartChange":      func(c *fieldCheck) { c.sends("change") },
	"KeyList":         func(c *fieldCheck) { c.sends("lookup") },
	"Reservation":     func(c *fieldCheck) { c.reads("get sample-id") },
	"SemaphoreStatus": func(c *fieldCheck) { c.reads("semaphore door") },
	"KeyStates":       func(c *fieldCheck) { c.reads("lookup keys=sample-key") },
	"Problem":         (*fieldCheck).readsProblem,
}

// exempt are the schemas and fields that a client need not expose, with the reasons.
var exempt = map[string]string{
	"BatchOperation":       "batches are optional (H27)",
	"BatchResult":          "batches are optional (H27)",
	"LoadReport":           "load is reported by the proxy in front of a shop",
	"Admission":            "load is reported by the proxy in front of a shop",
	"MapKeys":              "the scenario seat-map sends it",
	"MapStates":            "the scenario seat-map reads it",
	"NewReservation.pick":  "the scenario raw-pick sends it",
	"NewReservation.from":  "the scenario raw-pick sends it",
	"SemaphoreStatus.sale": "only the gate names visits",
	"FieldError":           "it is checked as a part of Problem",
	"SemaphoreStatus.name": "it repeats the caller's argument",
	"Problem.code":         "it selects the kind of error",
	"Problem.status":       "it follows from the code",
	"Problem.title":        "it is the text of the status",
}

// schema is the part of a JSON Schema from which a sample can be made.
type schema struct {
	Ref        string `json:"$ref"`
	Type       any    // a name, or a name and "null"
	Format     string
	Enum       []string
	Items      *schema
	Properties map[string]schema
}

// fields checks the client against the server's own description, so a field that is added to the API fails until every client has it.
func fields(s *stage) {
	resp, err := http.Get(s.upstream + "/v1/openapi.json")
	must(s.t, err)
	defer resp.Body.Close()
	var description struct {
		Components struct{ Schemas map[string]schema }
	}
	must(s.t, json.NewDecoder(resp.Body).Decode(&description))
	schemas := description.Components.Schemas

	d := s.open(s.url)
	for name := range schemas {
		if schemaChecks[name] == nil && exempt[name] == "" {
			s.t.Errorf("the schema %s has no check", name)
		}
	}
	for name, check := range schemaChecks {
		if len(schemas[name].Properties) == 0 {
			s.t.Errorf("the description has no fields of %s", name)
		}
		for field := range schemas[name].Properties {
			if exempt[name+"."+field] == "" {
				check(&fieldCheck{stage: s, driver: d, schemas: schemas, schema: name, field: field})
				s.heal()
			}
		}
	}
}

// fieldCheck is the check of one field.
type fieldCheck struct {
	*stage
	driver        *driver
	schemas       map[string]schema
	schema, field string
}

// sample returns a value that differs from those of the other fields. Only the field under test is true.
func (c *fieldCheck) sample(name string, s schema) any {
	if s.Ref != "" {
		s = c.schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	if types, ok := s.Type.([]any); ok {
		s.Type = types[0]
	}
	number := 100
	for _, letter := range name {
		number += int(letter)
	}
	switch {
	case len(s.Enum) > 0:
		return s.Enum[len(s.Enum)-1] // of a reservation, the state that has a token
	case s.Format == "date-time":
		return "2031-02-03T04:05:06Z"
	case name == "serial", name == "token":
		return strconv.Itoa(number)
	case s.Type == "integer", s.Type == "number":
		return float64(number)
	case s.Type == "boolean":
		return name == c.field
	case s.Type == "array":
		return []any{c.sample(name, *s.Items)}
	case s.Type == "object" && s.Properties == nil:
		return map[string]any{"sample-key": "queued"}
	case s.Type == "object":
		object := map[string]any{}
		for field, property := range s.Properties {
			object[field] = c.sample(field, property)
		}
		return object
	}
	return "sample-" + name
}

func (c *fieldCheck) body() map[string]any {
	return c.sample(c.schema, c.schemas[c.schema]).(map[string]any)
}

// exchange has the proxy give a response to a command, and returns what the driver prints.
func (c *fieldCheck) exchange(command string, status int, body map[string]any) []string {
	text, err := json.Marshal(body)
	must(c.t, err)
	c.heal()
	c.always(anyKind, page(status, string(text), "Content-Type", "application/json"))
	c.driver.send(command)
	return c.driver.expect("done")
}

// sends expects the option that is named after the field to arrive in the request's body.
func (c *fieldCheck) sends(command string) {
	want := c.body()[c.field]
	c.always(anyKind, page(http.StatusOK, grant.Body))
	c.driver.do("create cart keys=a", "ok") // for the commands that need a current reservation
	c.heal()
	bodies := make(chan []byte, 1) // the fault applies once
	c.next(anyKind, func(x *exchange) {
		bodies <- x.body
		page(http.StatusConflict, `{"code":"conflict"}`)(x)
	})
	if c.field == "keys" || c.field == "semaphore" {
		command = strings.TrimSuffix(command, " keys=a")
	}
	c.driver.send(command + " " + strings.TrimSuffix(c.field, "_seconds") + "=" + printed(want))
	outcome := c.driver.expect("done")
	var got map[string]any
	if len(bodies) > 0 {
		must(c.t, json.Unmarshal(<-bodies, &got))
	}
	if printed(got[c.field]) != printed(want) {
		c.t.Errorf("%s.%s: the client sent %v, want the value %v; the outcome is %q", c.schema, c.field, got, want, outcome)
	}
}

// reads expects the driver to print the field of a response.
func (c *fieldCheck) reads(command string) {
	body := c.body()
	if words := c.exchange(command, http.StatusOK, body); !c.shows(words, body[c.field]) {
		c.t.Errorf("%s.%s: the driver printed %q, want the value %v", c.schema, c.field, words, body[c.field])
	}
}

// readsProblem expects the field to show in at least one kind of error, as an attribute or in the message.
func (c *fieldCheck) readsProblem() {
	body := c.body()
	var words []string
	for code, status := range map[string]int{"not_found": http.StatusNotFound, "unavailable": http.StatusConflict, "closed": http.StatusGone} {
		body["code"], body["status"] = code, status
		words = append(words, c.exchange("create cart keys=a", status, body)...)
	}
	missing := func(text string) bool { return !strings.Contains(strings.Join(words, " "), text) }
	inMessage := c.field == "detail" || c.field == "errors"
	switch want := body[c.field]; {
	case inMessage && !slices.ContainsFunc(leaves(want), missing):
	case slices.Contains(words, "error_"+c.field+"="+printed(want)):
	default:
		c.t.Errorf("Problem.%s: the driver printed %q, want the value %v", c.field, words, want)
	}
}

// shows reports whether a driver has printed this value for the field, in the notation of its language.
func (c *fieldCheck) shows(words []string, want any) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		got, ok := strings.CutPrefix(word, c.field+"=")
		number, isNumber := want.(float64)
		parsed, _ := strconv.ParseFloat(got, 64) // 0 is no sample
		moment, err := time.Parse(time.RFC3339, got)
		switch {
		case !ok:
			return false
		case c.field == "expires_in_seconds": // the lease runs
			return parsed <= number && parsed > number-patience.Seconds()
		case isNumber:
			return parsed == number
		case err == nil:
			return moment.UTC().Format(time.RFC3339) == want
		}
		return strings.EqualFold(got, printed(want))
	})
}

// printed returns a value in the notation of the driver protocol.
func printed(value any) string { return strings.Join(leaves(value), ",") }

func leaves(value any) []string {
	var parts []any
	switch value := value.(type) {
	case []any:
		parts = value
	case map[string]any:
		parts = slices.Collect(maps.Values(value))
	default:
		return []string{fmt.Sprint(value)}
	}
	var all []string
	for _, part := range parts {
		all = append(all, leaves(part)...)
	}
	return all
}
