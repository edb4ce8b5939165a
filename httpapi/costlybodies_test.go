package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// openPatientDoor opens a door with CBOR and a Lease a. No slow machine reaches its deadline.
func openPatientDoor(t *testing.T) *door {
	d := openDoor(t, func(c *Config) { c.CBOR, c.Deadline = true, time.Minute })
	require.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	return d
}

// joined returns n copies of form with commas between them. In each, # is its number.
func joined(form string, n int) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(form, "#", fmt.Sprint(i))
	}
	return strings.Join(parts, ",")
}

// inFields wraps content into protobuf fields with these numbers, the outermost first.
func inFields(content string, numbers ...protowire.Number) string {
	if len(numbers) == 0 {
		return content
	}
	return string(protowire.AppendString(protowire.AppendTag(nil, numbers[0], protowire.BytesType), inFields(content, numbers[1:]...)))
}

func assertTooLarge(t *testing.T, got answer, cause, what string) {
	t.Helper()
	if assert.Equal(t, http.StatusRequestEntityTooLarge, got.StatusCode, "%s: %.300s", what, got.body) {
		assert.Contains(t, got.body, cause, what)
	}
}

func TestCostlyBodiesAreRefusedOnEveryRoute(t *testing.T) {
	skip.Slow(t)
	d := openPatientDoor(t)
	long := strings.Repeat("x", 100_000)
	tagged := "%TAG !a! " + long + "\n---\nx: !a!b 1"
	wide, err := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(tagged)
	require.NoError(t, err)
	const yaml, protobuf, cbor = "application/yaml", "application/vnd.kubernetes.protobuf", "application/cbor"
	patchTypes := map[string][]string{
		yaml: {"apply-patch+yaml"}, cbor: {"apply-patch+cbor"},
		"application/json": {"json-patch+json", "merge-patch+json", "strategic-merge-patch+json", "apply-patch+yaml"},
	}
	for name, c := range map[string]struct{ contentType, body, cause string }{
		"aliases of a string":   {yaml, "x: &s " + long + "\nz: [" + joined("*s", 40) + "]", "3145728 bytes"},
		"aliases of binary":     {yaml, "x: &s !!binary " + long + "\nz: [" + joined("*s", 40) + "]", "3145728 bytes"},
		"aliases as keys":       {yaml, "x: &s " + long + "\nz: [" + joined("{*s : 1}", 40) + "]", "3145728 bytes"},
		"merge keys":            {yaml, "x: &m {a: " + long + "}\nz: {<<: [" + joined("*m", 40) + "]}", "3145728 bytes"},
		"aliases of lists":      {yaml, "x: &l [" + joined("1", 2000) + "]\nz: [" + joined("*l", 60) + "]", "100000 values"},
		"an anchor in itself":   {yaml, "x: &l [*l]", "100 levels"},
		"a long tag":            {yaml, tagged, "128 bytes"},
		"a long tag in UTF-16":  {yaml, wide, "128 bytes"},
		"many scalars":          {yaml, "x: [" + strings.Repeat("1,", 300_000) + "1]", "300000 of the characters"},
		"many comments":         {yaml, strings.Repeat("#\n", 10_001) + "x: 1", "10000 comments"},
		"many empty managers":   {"application/json", `{"metadata":{"managedFields":[` + joined("{}", 20_000) + "]}}", "12000 elements"},
		"many keys":             {"application/json", `{"x":{` + joined(`"#":1`, 7000) + "}}", "6000 keys"},
		"many levels":           {"application/json", `{"x":` + strings.Repeat("[", 200) + strings.Repeat("]", 200) + "}", "100 levels"},
		"many below a long key": {"application/json", `{"` + long + `":{` + joined(`"#":1,"#":1`, 100) + "}}", "16777216 bytes"},
		"many maps in CBOR":     {cbor, "\xa1\x41x\x9f" + strings.Repeat("\xa0", 20_000) + "\xff", "12000 elements"},
		"many fields":           {protobuf, "k8s\x00" + inFields(strings.Repeat(inFields("", 1), 20_000), 2), "12000 elements"},
	} {
		for _, route := range []string{
			"POST " + leasesPath, "PUT " + leasesPath + "/a", "DELETE " + leasesPath + "/a", "DELETE " + leasesPath,
			"POST /api/v1/namespaces", "POST /api/v1/namespaces/ns/events", "POST /apis/events.k8s.io/v1/namespaces/ns/events",
			"POST /apis/coordination.k8s.io/v1beta1/namespaces/ns/leasecandidates", "POST /apis/authentication.k8s.io/v1/selfsubjectreviews",
			"POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews", "POST /apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
		} {
			method, path, _ := strings.Cut(route, " ")
			assertTooLarge(t, d.do(t, method, path, c.body, "Content-Type", c.contentType), c.cause, name+": "+route)
		}
		for _, patchType := range patchTypes[c.contentType] {
			got := d.do(t, http.MethodPatch, leasesPath+"/a?fieldManager=m", c.body, "Content-Type", "application/"+patchType)
			assertTooLarge(t, got, c.cause, name+": "+patchType)
		}
	}

	owners := strings.Repeat(inFields("", 13), 20_000)
	for name, c := range map[string]struct{ kind, message, cause string }{
		"owners":                 {"Lease", inFields(owners, 1), "12000 elements"},
		"owners in another kind": {"LeaseList", inFields(owners, 2, 1), "12000 elements"},
		"a set of fields":        {"Lease", inFields("{"+joined(`"f:#":{}`, 7000)+"}", 1, 17, 7, 1), "6000 keys"},
	} {
		body := "k8s\x00" + inFields(c.kind, 1, 2) + inFields(c.message, 2)
		assertTooLarge(t, d.do(t, http.MethodPost, leasesPath, body, "Content-Type", protobuf), c.cause, name)
	}
}

func TestBodiesThatCannotBeCountedAreRefused(t *testing.T) {
	skip.UnderRace(t)
	d := openPatientDoor(t)
	for contentType, body := range map[string]string{
		// The decoders would accept both: a fault after the first document, and a number of more than 64 bits.
		"application/yaml":                    "metadata: {name: &n b}\nx: *n\n--- @",
		"application/vnd.kubernetes.protobuf": "k8s\x00" + inFields("\x78"+strings.Repeat("\xff", 9)+"\x7f"+inFields(strings.Repeat(inFields("", 13), 20_000), 1), 2),
	} {
		assert.Equal(t, http.StatusBadRequest, d.do(t, http.MethodPost, leasesPath, body, "Content-Type", contentType).StatusCode, contentType)
	}
}

func TestCostlyPatchesAreRefused(t *testing.T) {
	skip.UnderRace(t)
	d := openPatientDoor(t)
	for name, c := range map[string]struct{ patchType, body, cause string }{
		"copies": {"json-patch+json", `[{"op":"add","path":"/x","value":[` + joined("1", 10_000) + "]}," +
			joined(`{"op":"copy","from":"/x","path":"/y#"}`, 10) + "]", "100000 values"},
		"moves": {"json-patch+json", `[{"op":"add","path":"/x","value":1},` +
			joined(`{"op":"add","path":"/y","value":{}},{"op":"move","from":"/x","path":"/y/a"},{"op":"move","from":"/y","path":"/x"}`, 200) + "]", "the limit is 100 levels"},
		"insertions":      {"json-patch+json", `[{"op":"add","path":"/x","value":[]},` + joined(`{"op":"add","path":"/x/0","value":1}`, 2501) + "]", "is 2500"},
		"values in a key": {"merge-patch+json", `{"metadata":{"managedFields":[{"fieldsV1":{"v:[` + strings.Repeat("{},", 100_000) + `1]":{}}}]}}`, "200000 brackets"},
	} {
		assertTooLarge(t, d.do(t, http.MethodPatch, leasesPath+"/a", c.body, "Content-Type", "application/"+c.patchType), c.cause, name)
	}

	apply := func(manager string) answer {
		body := `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a","labels":{` + joined(`"`+manager+`#":""`, 3000) + "}}}"
		return d.do(t, http.MethodPatch, leasesPath+"/a?fieldManager="+manager, body, "Content-Type", "application/apply-patch+yaml")
	}
	require.Equal(t, http.StatusOK, apply("m").StatusCode)
	assertTooLarge(t, apply("n"), "more than 5000", "applies that add up")
}

func TestManyFaultsMakeAShortAnswer(t *testing.T) {
	skip.UnderRace(t)
	d := openPatientDoor(t)
	for name, field := range map[string]string{
		"labels":      `"labels":{` + joined(`"-#":""`, 500) + "}",
		"controllers": `"ownerReferences":[` + joined(`{"apiVersion":"v1","kind":"Pod","name":"p#","uid":"#","controller":true}`, 300) + "]",
	} {
		for method, path := range map[string]string{http.MethodPost: "", http.MethodPatch: "/a"} {
			contentType := map[string]string{http.MethodPatch: "application/merge-patch+json"}[method]
			got := d.do(t, method, leasesPath+path, `{"metadata":{"name":"a",`+field+"}}", "Content-Type", contentType)
			require.Equal(t, http.StatusUnprocessableEntity, got.StatusCode, name)
			var status metav1.Status
			require.NoError(t, json.Unmarshal([]byte(got.body), &status))
			assert.LessOrEqual(t, len(status.Details.Causes), 101, name)
			assert.Less(t, len(got.body), 200_000, name)
			assert.Equal(t, name == "labels", strings.Contains(status.Message, "further errors are not shown"), name)
		}
	}
}

func TestLargeValidBodiesAreAccepted(t *testing.T) {
	skip.Slow(t)
	d := openPatientDoor(t)
	owners := joined(`{"apiVersion":"v1","kind":"Pod","name":"p","uid":"#","controller":false,"blockOwnerDeletion":true}`, 4990)
	got := d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"b","annotations":{"a":"`+strings.Repeat(",", 240_000)+
		`"},"ownerReferences":[`+owners+`]},"spec":{"holderIdentity":"`+strings.Repeat("j", 900_000)+`"}}`)
	require.Equal(t, http.StatusCreated, got.StatusCode, "%.300s", got.body)
	for _, contentType := range []string{"application/json", "application/yaml", "application/cbor", "application/vnd.kubernetes.protobuf"} {
		stored := d.do(t, http.MethodGet, leasesPath+"/b", "", "Accept", contentType).body
		got := d.do(t, http.MethodPut, leasesPath+"/b", stored, "Content-Type", contentType)
		assert.Equal(t, http.StatusOK, got.StatusCode, "%s: %.300s", contentType, got.body)
	}

	anchors := "%TAG !y! tag:yaml.org,2002:\n---\nmetadata:\n  name: &n c # the name\n  labels: &l {a: *n}\n  annotations: {<<: *l, b: !y!str 1}\n"
	got = d.do(t, http.MethodPost, leasesPath, anchors, "Content-Type", "application/yaml")
	assert.Contains(t, got.body, `"labels":{"a":"c"},"annotations":{"a":"c","b":"1"}`)
}
