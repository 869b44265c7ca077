// Command schema prints the types of Kubernetes' own kinds, one a line, from the OpenAPI definitions of
// the release that go.mod names: `go run ./schema > ../../../crates/render/src/schema/kubernetes.txt`.
package main

import (
	"fmt"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensionsv1beta1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	"k8s.io/kube-openapi/pkg/common"
	"k8s.io/kube-openapi/pkg/util"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kubernetes/pkg/generated/openapi"
)

const metadata = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"

// Types that JSON holds otherwise than their definitions say.
var scalars = map[string]string{
	"io.k8s.apimachinery.pkg.api.resource.Quantity":    "quantity",
	"io.k8s.apimachinery.pkg.util.intstr.IntOrString":  "int-or-text",
	"io.k8s.apimachinery.pkg.apis.meta.v1.Time":        "text",
	"io.k8s.apimachinery.pkg.apis.meta.v1.MicroTime":   "text",
}

// Members that the definitions require and the API server does not: without them, their zero counts.
var optional = []string{
	"core.v1.HTTPHeader value",
	"core.v1.ISCSIPersistentVolumeSource lun",
	"core.v1.ISCSIVolumeSource lun",
	"core.v1.Sysctl value",
	"apiextensions.v1.CustomResourceDefinitionVersion served",
	"apiextensions.v1.CustomResourceDefinitionVersion storage",
}

var definitions = openapi.GetOpenAPIDefinitions(func(name string) spec.Ref {
	return spec.MustCreateRef(name)
})

func main() {
	must(apiextensionsv1.AddToScheme(scheme.Scheme))
	must(apiextensionsv1beta1.AddToScheme(scheme.Scheme))
	must(apiregistrationv1.AddToScheme(scheme.Scheme))
	var lines []string
	var open []string
	for kind := range scheme.Scheme.AllKnownTypes() {
		if kind.Version == runtime.APIVersionInternal {
			continue
		}
		object, err := scheme.Scheme.New(kind)
		must(err)
		name := util.GetCanonicalTypeName(object)
		if named, ok := object.(util.OpenAPIModelNamer); ok {
			name = named.OpenAPIModelName()
		}
		if reference := definitions[name].Schema.Properties["metadata"].Ref; reference.String() != metadata {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s %s = %s", kind.GroupVersion(), kind.Kind, short(name)))
		open = append(open, name)
	}
	seen := map[string]bool{}
	for len(open) > 0 {
		name := open[0]
		open = open[1:]
		if !seen[name] {
			seen[name] = true
			line, next := describe(name, definitions[name])
			lines, open = append(lines, line), append(open, next...)
		}
	}
	slices.Sort(lines)
	fmt.Println(strings.Join(lines, "\n"))
}

// The line of a type, and the types that its members have.
func describe(name string, definition common.OpenAPIDefinition) (string, []string) {
	var next []string
	members := []string{}
	for member, schema := range definition.Schema.Properties {
		kind := "any"
		if member != "status" {
			var types []string
			kind, types = kindOf(schema)
			next = append(next, types...)
		}
		required := slices.Contains(definition.Schema.Required, member) &&
			!slices.Contains(optional, short(name)+" "+member)
		if required {
			member += "!"
		}
		members = append(members, member+":"+kind)
	}
	slices.Sort(members)
	return short(name) + " " + strings.Join(members, " "), next
}

// What a member may hold, and the types in it.
func kindOf(schema spec.Schema) (string, []string) {
	if name := schema.Ref.String(); name != "" {
		if scalar, ok := scalars[name]; ok {
			return scalar, nil
		}
		if len(definitions[name].Schema.Properties) == 0 {
			return "any", nil
		}
		return short(name), []string{name}
	}
	if len(schema.AllOf) == 1 {
		return kindOf(schema.AllOf[0])
	}
	if len(schema.Type) != 1 {
		return "any", nil
	}
	switch schema.Type[0] {
	case "array":
		inner, types := kindOf(*schema.Items.Schema)
		return "[]" + inner, types
	case "object":
		if schema.AdditionalProperties == nil || schema.AdditionalProperties.Schema == nil {
			return "any", nil
		}
		inner, types := kindOf(*schema.AdditionalProperties.Schema)
		return "{}" + inner, types
	case "boolean":
		return "bool", nil
	case "integer":
		return schema.Format, nil
	case "number":
		return "number", nil
	}
	if schema.Format == "byte" {
		return "base64", nil
	}
	values := make([]string, len(schema.Enum))
	for i, value := range schema.Enum {
		values[i] = fmt.Sprint(value)
	}
	if all := strings.Join(values, "|"); all != "" && !strings.Contains(all, " ") {
		return "|" + all, nil
	}
	return "text", nil
}

// `apps.v1.DeploymentSpec` for `io.k8s.api.apps.v1.DeploymentSpec`.
func short(name string) string {
	parts := strings.Split(name, ".")
	return strings.Join(parts[len(parts)-3:], ".")
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
