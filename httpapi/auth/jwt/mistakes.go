package jwt

import (
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/apiserver"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// checkFilledIn rejects placeholders of templates. kube-apiserver accepts them, for example as an audience, which no token has.
func checkFilledIn(issuers []apiserver.JWTAuthenticator) error {
	for i, issuer := range issuers {
		path, mappings := field.NewPath("jwt").Index(i), issuer.ClaimMappings
		check := func(at string, values ...string) error {
			for _, value := range values {
				if found := textfile.Placeholder(value); found != "" {
					return field.Invalid(path.Child(at), value, found+" is a placeholder that was not filled in")
				}
			}
			return nil
		}
		if err := check("issuer", append([]string{issuer.Issuer.URL, issuer.Issuer.DiscoveryURL}, issuer.Issuer.Audiences...)...); err != nil {
			return err
		}
		if err := check("claimMappings", mappings.Username.Claim, prefix(mappings.Username), mappings.Groups.Claim, prefix(mappings.Groups), mappings.UID.Claim); err != nil {
			return err
		}
	}
	return nil
}

func prefix(of apiserver.PrefixedClaimOrExpression) string {
	if of.Prefix == nil {
		return ""
	}
	return *of.Prefix
}
