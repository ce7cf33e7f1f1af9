package httpapi

import (
	"maps"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"
)

// describeBatch derives the description of a batch from the schemas of the single routes. An operation and a result are each one
// object with optional fields, because client generators handle unions badly.
func describeBatch(spec *huma.OpenAPI, single operationSchemas) {
	fieldsOf := func(t reflect.Type) map[string]*huma.Schema { return single.registry.Schema(t, false, "").Properties }
	arrayOf := func(name string, item *huma.Schema) map[string]*huma.MediaType {
		single.registry.Map()[name] = item
		return map[string]*huma.MediaType{"application/json": {Schema: &huma.Schema{
			Type: huma.TypeArray, MinItems: new(1), MaxItems: new(maxBatchOps), Items: &huma.Schema{Ref: "#/components/schemas/" + name},
		}}}
	}

	op := &huma.Schema{Type: huma.TypeString, Description: "The single route: PUT, POST to wait, GET, POST to renew, or DELETE."}
	for _, name := range slices.Sorted(maps.Keys(batchOps)) {
		op.Enum = append(op.Enum, name)
	}
	operation := &huma.Schema{
		Type: huma.TypeObject, AdditionalProperties: false, Required: []string{"op", "id"},
		Description: "The parameters and the body of a single route. create takes every field but serial; renew takes serial and lease_seconds; the others take serial.",
		Properties:  map[string]*huma.Schema{"op": op, "id": single.id, "serial": single.serial},
	}
	maps.Copy(operation.Properties, single.create.Properties)

	result := &huma.Schema{
		Type: huma.TypeObject, Required: []string{"status"},
		Description: "The status of the single route, and its body: a reservation with 200 and 202, or a problem from 400 on.",
		Properties:  maps.Clone(fieldsOf(reflect.TypeFor[problem]())),
	}
	maps.Copy(result.Properties, fieldsOf(reflect.TypeFor[reservation]()))
	redescribe := func(field, description string) {
		schema := *result.Properties[field]
		schema.Description = description
		result.Properties[field] = &schema
	}
	redescribe("keys", "The granted keys, or with unavailable those that are taken.")
	redescribe("ended", "With 204 and not_found: why the reservation is gone; absent if unknown.")
	result.Properties["retry_after_seconds"] = &huma.Schema{Type: huma.TypeInteger, Description: "With 429 and 503: the Retry-After of the single route."}

	post := spec.Paths[batchPath].Post
	post.RequestBody = &huma.RequestBody{Required: true, Content: arrayOf("BatchOperation", operation)}
	post.RequestBody.Content["application/json"].Example = []map[string]any{
		{"op": "create", "id": "cart-1", "keys": []string{"seat-12"}}, {"op": "wait", "id": "visitor-7"},
	}
	post.Responses["200"] = &huma.Response{Description: "One result for each operation, in their order", Content: arrayOf("BatchResult", result)}
}
