// Makes certificates of many kinds and notes what Go, and so etcd, thinks of each:
//
//	go run main.go > kinds.json
package main

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"os"
	"slices"
	"time"
)

var (
	now   = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	from  = now.AddDate(-5, 0, 0)
	until = now.AddDate(5, 0, 0)
)

// A certificate, its key, and what it was made from.
type cert struct {
	der      []byte
	key      crypto.Signer
	template x509.Certificate
}

type kind struct {
	Name string `json:"name"`
	// Places in the list of certificates.
	Bundle []int `json:"bundle"`
	Chain  []int `json:"chain"`
	// Whether Go accepts it from a server and from a client.
	Serves bool `json:"serves"`
	Calls  bool `json:"calls"`
}

type host struct {
	Names []string `json:"names"`
	Host  string   `json:"host"`
	Valid bool     `json:"valid"`
}

var (
	kinds        []kind
	certificates [][]byte
)

type tbs struct {
	Raw        asn1.RawContent
	Version    int `asn1:"optional,explicit,default:0,tag:0"`
	Serial     *big.Int
	Algorithm  pkix.AlgorithmIdentifier
	Issuer     asn1.RawValue
	Validity   asn1.RawValue
	Subject    asn1.RawValue
	PublicKey  asn1.RawValue
	IssuerID   asn1.BitString   `asn1:"optional,tag:1"`
	SubjectID  asn1.BitString   `asn1:"optional,tag:2"`
	Extensions []pkix.Extension `asn1:"omitempty,optional,explicit,tag:3"`
}

type signed struct {
	TBS       tbs
	Algorithm pkix.AlgorithmIdentifier
	Signature asn1.BitString
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func p256() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func rsaKey(bits int) crypto.Signer { return must(rsa.GenerateKey(rand.Reader, bits)) }

// Certificates by default: of an authority, and of a member.
func authority(name string) x509.Certificate {
	return x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: until, SerialNumber: big.NewInt(1),
		BasicConstraintsValid: true, IsCA: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

func member() x509.Certificate {
	return x509.Certificate{
		Subject: pkix.Name{CommonName: "member"}, NotBefore: from, NotAfter: until, SerialNumber: big.NewInt(2),
		KeyUsage: x509.KeyUsageDigitalSignature, DNSNames: []string{"n1.lan"}, IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1).To4()},
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
}

// The template with a change.
func with(template x509.Certificate, change func(*x509.Certificate)) x509.Certificate {
	change(&template)
	return template
}

// A certificate that has signed itself.
func root(template x509.Certificate, key crypto.Signer) *cert {
	der := must(x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key))
	return &cert{der, key, template}
}

func (above *cert) issue(template x509.Certificate) *cert { return above.issueFor(template, p256()) }

func (above *cert) issueFor(template x509.Certificate, key crypto.Signer) *cert {
	der := must(x509.CreateCertificate(rand.Reader, &template, &above.template, key.Public(), above.key))
	return &cert{der, key, template}
}

// The certificate with what the library does not make, signed anew by its issuer.
func (c *cert) edit(by *cert, change func(*tbs)) *cert {
	var whole signed
	must(asn1.Unmarshal(c.der, &whole))
	whole.TBS.Raw = nil
	change(&whole.TBS)
	whole.Algorithm = whole.TBS.Algorithm
	message := must(asn1.Marshal(whole.TBS))
	digest := crypto.SHA256.New()
	digest.Write(message)
	signature := must(by.key.Sign(rand.Reader, digest.Sum(nil), crypto.SHA256))
	whole.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	return &cert{must(asn1.Marshal(whole)), c.key, c.template}
}

func (c *cert) extend(by *cert, id asn1.ObjectIdentifier, critical bool, value []byte) *cert {
	return c.edit(by, func(t *tbs) {
		t.Extensions = append(t.Extensions, pkix.Extension{Id: id, Critical: critical, Value: value})
	})
}

func accepts(bundle, chain []*cert, usage x509.ExtKeyUsage) bool {
	options := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	}
	for _, c := range bundle {
		parsed, err := x509.ParseCertificate(c.der)
		if err != nil {
			return false
		}
		options.Roots.AddCert(parsed)
	}
	var leaf *x509.Certificate
	for at, c := range chain {
		parsed, err := x509.ParseCertificate(c.der)
		if err != nil {
			return false
		}
		if at == 0 {
			leaf = parsed
		} else {
			options.Intermediates.AddCert(parsed)
		}
	}
	_, err := leaf.Verify(options)
	if os.Getenv("WHY") != "" && err != nil {
		fmt.Fprintln(os.Stderr, "   ", err)
	}
	return err == nil
}

func note(name string, bundle []*cert, chain ...*cert) {
	if os.Getenv("WHY") != "" {
		fmt.Fprintln(os.Stderr, name)
	}
	places := func(certs []*cert) (all []int) {
		for _, c := range certs {
			at := slices.IndexFunc(certificates, func(known []byte) bool { return bytes.Equal(known, c.der) })
			if at < 0 {
				at = len(certificates)
				certificates = append(certificates, c.der)
			}
			all = append(all, at)
		}
		return all
	}
	if slices.ContainsFunc(kinds, func(known kind) bool { return known.Name == name }) {
		panic("twice: " + name)
	}
	kinds = append(kinds, kind{
		name, places(bundle), places(chain), accepts(bundle, chain, x509.ExtKeyUsageServerAuth), accepts(bundle, chain, x509.ExtKeyUsageClientAuth),
	})
}

func of(certs ...*cert) []*cert { return certs }

var (
	policy    = asn1.ObjectIdentifier{2, 5, 29, 32}
	mapping   = asn1.ObjectIdentifier{2, 5, 29, 33}
	required  = asn1.ObjectIdentifier{2, 5, 29, 36}
	inhibited = asn1.ObjectIdentifier{2, 5, 29, 54}
	unknown   = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 99999, 1}
	policies  = []byte{0x30, 8, 0x30, 6, 6, 4, 0x2a, 3, 4, 5}
)

func forms(ca *cert) {
	isAuthority := func(usage x509.KeyUsage, more ...func(*x509.Certificate)) x509.Certificate {
		return with(member(), func(t *x509.Certificate) {
			t.IsCA, t.KeyUsage = true, usage
			for _, change := range more {
				change(t)
			}
		})
	}
	note("an ordinary certificate", of(ca), ca.issue(member()))
	bare := ca.issue(isAuthority(0, func(t *x509.Certificate) { t.ExtKeyUsage = nil }))
	note("CA:TRUE and nothing else, as openssl makes it", of(ca), bare)
	note("CA:TRUE with usages for handshakes", of(ca), ca.issue(isAuthority(x509.KeyUsageDigitalSignature)))
	note("CA:TRUE with keyCertSign", of(ca), ca.issue(isAuthority(x509.KeyUsageCertSign)))
	note("CA:TRUE with path length 0", of(ca), ca.issue(isAuthority(0, func(t *x509.Certificate) { t.MaxPathLenZero = true })))
	note("CA:TRUE for servers alone", of(ca), ca.issue(isAuthority(0, func(t *x509.Certificate) {
		t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	})))
	note("CA:TRUE and expired", of(ca), ca.issue(isAuthority(0, func(t *x509.Certificate) { t.NotAfter = now.AddDate(0, 0, -1) })))
	note("CA:TRUE and not valid yet", of(ca), ca.issue(isAuthority(0, func(t *x509.Certificate) { t.NotBefore = now.AddDate(0, 0, 1) })))
	stranger := root(authority("stranger"), p256())
	note("CA:TRUE by a stranger", of(ca), stranger.issue(isAuthority(0)))
	note("CA:TRUE by a stranger that is shown too", of(ca), stranger.issue(isAuthority(0)), stranger)
	namesake := root(authority("authority"), p256())
	note("CA:TRUE by a stranger of the authority's name", of(ca), namesake.issue(isAuthority(0)), namesake)
	forged := *bare
	forged.der = slices.Clone(bare.der)
	forged.der[len(forged.der)-1] ^= 1
	note("CA:TRUE with a changed signature", of(ca), &forged)
	changed := *bare
	changed.der = slices.Clone(bare.der)
	changed.der[slices.Index(changed.der, 'm')] = 'M'
	note("CA:TRUE with a changed name", of(ca), &changed)
	own := root(isAuthority(0), p256())
	note("self-signed CA:TRUE that the bundle names", of(own), own)
	note("self-signed CA:TRUE that the bundle does not name", of(ca), own)
	note("a certificate that the bundle names without its issuer", of(ca.issue(member())), ca.issue(member()))
	named := ca.issue(member())
	note("a certificate that the bundle names", of(named), named)
	late := ca.issue(with(member(), func(t *x509.Certificate) { t.NotAfter = now.AddDate(0, 0, -1) }))
	note("an expired certificate that the bundle names", of(late), late)
	critical := ca.issue(member()).extend(ca, unknown, true, []byte{5, 0})
	note("a certificate that the bundle names, with an unknown critical extension", of(critical), critical)
	note("no extensions", of(ca), ca.issue(member()).edit(ca, func(t *tbs) { t.Extensions = nil }))
	first := func(t *tbs) { t.Version, t.Extensions = 0, nil }
	note("version 1", of(ca), ca.issue(member()).edit(ca, first))
	note("version 2", of(ca), ca.issue(member()).edit(ca, func(t *tbs) { t.Version, t.Extensions = 1, nil }))
	old := root(authority("old"), p256())
	old = old.edit(old, first)
	note("an authority of version 1", of(old), old.issue(member()))
	note("CA:TRUE by an authority of version 1", of(old), old.issue(isAuthority(0)))
	between := ca.issue(authority("between")).edit(ca, first)
	note("an intermediate of version 1", of(ca), between.issue(member()), between)
	note("a unique id of the issuer", of(ca), ca.issue(member()).edit(ca, func(t *tbs) { t.IssuerID = asn1.BitString{Bytes: []byte{1}, BitLength: 8} }))
	note("a negative serial number", of(ca), ca.issue(member()).edit(ca, func(t *tbs) { t.Serial = big.NewInt(-5) }))
	note("CA:TRUE with a negative serial number", of(ca), bare.edit(ca, func(t *tbs) { t.Serial = big.NewInt(-5) }))
	note("serial number 0", of(ca), ca.issue(member()).edit(ca, func(t *tbs) { t.Serial = big.NewInt(0) }))
	twice := func(t *tbs) { t.Extensions = append(t.Extensions, t.Extensions[0]) }
	note("an extension twice", of(ca), ca.issue(member()).edit(ca, twice))
	note("CA:TRUE with an extension twice", of(ca), bare.edit(ca, twice))
	long := *bare
	long.der = append(slices.Clone(bare.der), 0)
	note("CA:TRUE with a byte more", of(ca), &long)
	note("CA:TRUE that names another algorithm than its signature has", of(ca), mixed(bare))
	note("no subject but a critical name", of(ca), ca.issue(with(member(), func(t *x509.Certificate) { t.Subject = pkix.Name{} })))
	note("no names", of(ca), ca.issue(with(member(), func(t *x509.Certificate) { t.DNSNames, t.IPAddresses = nil, nil })))
}

func mixed(c *cert) *cert {
	var whole signed
	must(asn1.Unmarshal(c.der, &whole))
	whole.Algorithm.Algorithm = asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 3}
	return &cert{must(asn1.Marshal(whole)), c.key, c.template}
}

func usages(ca *cert) {
	for _, usage := range []struct {
		name string
		list []x509.ExtKeyUsage
	}{
		{"no extended key usage", nil},
		{"extended key usage any", []x509.ExtKeyUsage{x509.ExtKeyUsageAny}},
		{"extended key usage any and email", []x509.ExtKeyUsage{x509.ExtKeyUsageEmailProtection, x509.ExtKeyUsageAny}},
		{"extended key usage for servers", []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}},
		{"extended key usage for clients", []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}},
		{"extended key usage for email", []x509.ExtKeyUsage{x509.ExtKeyUsageEmailProtection}},
	} {
		limit := func(t *x509.Certificate) { t.ExtKeyUsage = usage.list }
		note(usage.name, of(ca), ca.issue(with(member(), limit)))
		above := root(with(authority("limited"), limit), p256())
		note(usage.name+", of the authority", of(above), above.issue(member()))
		below := func(t *x509.Certificate) { t.IsCA = true }
		note(usage.name+", of the authority of a CA:TRUE", of(above), above.issue(with(member(), below)))
		between := ca.issue(with(authority("between"), limit))
		note(usage.name+", of an intermediate", of(ca), between.issue(member()), between)
		note(usage.name+", of the intermediate of a CA:TRUE", of(ca), between.issue(with(member(), below)), between)
	}
	key := func(t *x509.Certificate) { t.KeyUsage = x509.KeyUsageKeyEncipherment }
	note("key usage for encipherment alone", of(ca), ca.issue(with(member(), key)))
}

func signatures(ca *cert) {
	for _, algorithm := range []struct {
		name string
		key  crypto.Signer
		with []x509.SignatureAlgorithm
	}{
		{"P-256", p256(), []x509.SignatureAlgorithm{x509.ECDSAWithSHA1, x509.ECDSAWithSHA256, x509.ECDSAWithSHA384, x509.ECDSAWithSHA512}},
		{"P-384", must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)), []x509.SignatureAlgorithm{x509.ECDSAWithSHA256, x509.ECDSAWithSHA384, x509.ECDSAWithSHA512}},
		{"P-521", must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)), []x509.SignatureAlgorithm{x509.ECDSAWithSHA256, x509.ECDSAWithSHA384, x509.ECDSAWithSHA512}},
		{"P-224", must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)), []x509.SignatureAlgorithm{x509.ECDSAWithSHA256}},
		{"Ed25519", must2(ed25519.GenerateKey(rand.Reader)), []x509.SignatureAlgorithm{x509.PureEd25519}},
		{"RSA 1024", rsaKey(1024), []x509.SignatureAlgorithm{x509.SHA256WithRSA}},
		{"RSA 2047", rsaKey(2047), []x509.SignatureAlgorithm{x509.SHA256WithRSA}},
		{"RSA 2048", rsaKey(2048), []x509.SignatureAlgorithm{x509.SHA1WithRSA, x509.SHA256WithRSA, x509.SHA384WithRSA, x509.SHA512WithRSA, x509.SHA256WithRSAPSS, x509.SHA384WithRSAPSS, x509.SHA512WithRSAPSS}},
		{"RSA 2050", rsaKey(2050), []x509.SignatureAlgorithm{x509.SHA256WithRSA}},
		{"RSA 3000", rsaKey(3000), []x509.SignatureAlgorithm{x509.SHA256WithRSA, x509.SHA384WithRSAPSS}},
	} {
		for _, with := range algorithm.with {
			template := authority("signer")
			signer := root(template, algorithm.key)
			signer.template.SignatureAlgorithm = with
			for _, isCA := range []bool{false, true} {
				leaf, name := member(), fmt.Sprintf("%v by %s", with, algorithm.name)
				leaf.SignatureAlgorithm = with
				if isCA {
					leaf.IsCA, name = true, name+", CA:TRUE"
				}
				note(name, of(signer), signer.issue(leaf))
			}
		}
	}
	note("P-224 of its own", of(ca), ca.issueFor(member(), must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))))
}

func must2(_ ed25519.PublicKey, key ed25519.PrivateKey, err error) crypto.Signer {
	return must(key, err)
}

func extensions(ca *cert) {
	for _, isCritical := range []bool{true, false} {
		word := map[bool]string{true: "critical", false: "ordinary"}[isCritical]
		plain := ca.issue(member())
		note(word+" certificate policies", of(ca), plain.extend(ca, policy, isCritical, policies))
		note(word+" prohibition of any policy", of(ca), plain.extend(ca, inhibited, isCritical, []byte{2, 1, 0}))
		note(word+" extension that is unknown", of(ca), plain.extend(ca, unknown, isCritical, []byte{5, 0}))
		note(word+" name of the issuer", of(ca), plain.extend(ca, asn1.ObjectIdentifier{2, 5, 29, 18}, isCritical, []byte{0x30, 3, 0x82, 1, 'a'}))
		note(word+" type of Netscape", of(ca), plain.extend(ca, asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}, isCritical, []byte{3, 2, 6, 0xc0}))
		note(word+" place of revocation lists", of(ca), plain.extend(ca, asn1.ObjectIdentifier{2, 5, 29, 31}, isCritical, []byte{0x30, 9, 0x30, 7, 0xa0, 5, 0xa0, 3, 0x86, 1, 'a'}))
		above := root(authority("above"), p256())
		above = above.extend(above, unknown, isCritical, []byte{5, 0})
		note(word+" extension that is unknown, of the authority", of(above), above.issue(member()))
		note(word+" extension that is unknown, of the authority of a CA:TRUE", of(above), above.issue(with(member(), func(t *x509.Certificate) { t.IsCA = true })))
		between := ca.issue(authority("between")).extend(ca, policy, isCritical, policies)
		note(word+" certificate policies of an intermediate", of(ca), between.issue(member()).extend(between, policy, isCritical, policies), between)
		strict := between.extend(ca, required, isCritical, []byte{0x30, 3, 0x80, 1, 0})
		note(word+" demand for policies that is met", of(ca), strict.issue(member()).extend(strict, policy, true, policies), strict)
		note(word+" demand for policies that is not met", of(ca), strict.issue(member()), strict)
		note(word+" demand for policies that a CA:TRUE does not meet", of(ca), strict.issue(with(member(), func(t *x509.Certificate) { t.IsCA = true })), strict)
		mapped := between.extend(ca, mapping, isCritical, []byte{0x30, 14, 0x30, 12, 6, 4, 0x2a, 3, 4, 5, 6, 4, 0x2a, 3, 4, 6})
		note(word+" mapping of policies", of(ca), mapped.issue(member()).extend(mapped, policy, true, policies), mapped)
	}
}

func times(ca *cert) {
	for _, begin := range []struct {
		name string
		at   time.Time
	}{
		{"valid from year 1, Go's zero time", time.Time{}.AddDate(0, 0, 1)},
		{"valid from 1960", time.Date(1960, 1, 1, 0, 0, 0, 0, time.UTC)},
		{"valid from 1970", time.Unix(0, 0).UTC()},
	} {
		early := func(t *x509.Certificate) { t.NotBefore = begin.at }
		note(begin.name, of(ca), ca.issue(with(member(), early)))
		above := root(with(authority("above"), early), p256())
		note(begin.name+", the authority", of(above), above.issue(member()))
		between := ca.issue(with(authority("between"), early))
		note(begin.name+", an intermediate", of(ca), between.issue(member()), between)
		note(begin.name+" and expired", of(ca), ca.issue(with(member(), func(t *x509.Certificate) { t.NotBefore, t.NotAfter = begin.at, now.AddDate(0, 0, -1) })))
	}
	note("valid until 9999", of(ca), ca.issue(with(member(), func(t *x509.Certificate) { t.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) })))
	for _, isCA := range []bool{false, true} {
		leaf, name := member(), ""
		if isCA {
			leaf.IsCA, name = true, ", below it CA:TRUE"
		}
		for _, validity := range []struct {
			name     string
			from, to time.Time
		}{{"expired", from, now.AddDate(0, 0, -1)}, {"not valid yet", now.AddDate(0, 0, 1), until}} {
			limit := func(t *x509.Certificate) { t.NotBefore, t.NotAfter = validity.from, validity.to }
			above := root(with(authority("above"), limit), p256())
			note("an authority that is "+validity.name+name, of(above), above.issue(leaf))
			between := ca.issue(with(authority("between"), limit))
			note("an intermediate that is "+validity.name+name, of(ca), between.issue(leaf), between)
		}
	}
}

func chains(ca *cert) {
	for _, isCA := range []bool{false, true} {
		leaf, end := member(), ""
		if isCA {
			leaf.IsCA, end = true, ", below it CA:TRUE"
		}
		for _, length := range []int{1, 2, 5, 6, 7, 12} {
			above, between := ca, []*cert(nil)
			for at := range length {
				above = above.issue(authority(fmt.Sprint("between ", at)))
				between = append(between, above)
			}
			shown := above.issue(leaf)
			note(fmt.Sprint(length, " intermediates", end), of(ca), append(of(shown), between...)...)
			if length == 2 {
				slices.Reverse(between)
				note("intermediates in their order"+end, of(ca), append(of(shown), between...)...)
				note("an intermediate that is missing"+end, of(ca), shown, between[0])
				note("an intermediate that the bundle has"+end, of(between[0]), shown)
			}
		}
		// Those who may not sign.
		other := ca.issue(member())
		note("signed by a member"+end, of(ca), other.issue(leaf), other)
		note("signed by a member that the bundle names"+end, of(other), other.issue(leaf))
		barred := func(t *x509.Certificate) { t.KeyUsage = x509.KeyUsageDigitalSignature }
		between := ca.issue(with(authority("between"), barred))
		note("signed by an intermediate without keyCertSign"+end, of(ca), between.issue(leaf), between)
		note("signed by an authority without keyCertSign"+end, of(between), between.issue(leaf))
		member := ca.issue(with(member(), func(t *x509.Certificate) { t.IsCA, t.KeyUsage = true, 0 }))
		note("signed by a member with CA:TRUE and no key usage"+end, of(ca), member.issue(leaf), member)
		member = ca.issue(with(leaf, func(t *x509.Certificate) { t.IsCA, t.MaxPathLenZero = true, true }))
		note("signed by a member with CA:TRUE for handshakes"+end, of(ca), member.issue(leaf), member)

		// Lengths of paths.
		for _, limit := range []int{0, 1} {
			above := root(with(authority("above"), func(t *x509.Certificate) { t.MaxPathLen, t.MaxPathLenZero = limit, limit == 0 }), p256())
			first := above.issue(authority("first"))
			note(fmt.Sprint("path length ", limit, " and no intermediate", end), of(above), above.issue(leaf))
			note(fmt.Sprint("path length ", limit, " and an intermediate", end), of(above), first.issue(leaf), first)
			second := first.issue(authority("second"))
			note(fmt.Sprint("path length ", limit, " and two intermediates", end), of(above), second.issue(leaf), first, second)
			first = ca.issue(with(authority("first"), func(t *x509.Certificate) { t.MaxPathLen, t.MaxPathLenZero = limit, limit == 0 }))
			second = first.issue(authority("second"))
			third := second.issue(authority("third"))
			note(fmt.Sprint("path length ", limit, " of an intermediate and one below", end), of(ca), second.issue(leaf), first, second)
			note(fmt.Sprint("path length ", limit, " of an intermediate and two below", end), of(ca), third.issue(leaf), first, second, third)
		}

		// Loops: two authorities that have signed each other, and none of them leads to the bundle.
		one, two := root(authority("one"), p256()), root(authority("two"), p256())
		oneByTwo, twoByOne := two.issueFor(one.template, one.key), one.issueFor(two.template, two.key)
		note("authorities that have signed each other"+end, of(ca), one.issue(leaf), oneByTwo, twoByOne)
		note("the same, one of them in the bundle"+end, of(two), one.issue(leaf), oneByTwo, twoByOne)
		crossed := ca.issueFor(one.template, one.key)
		note("a crossed authority, its own certificate first"+end, of(ca), one.issue(leaf), one, crossed)

		// Names that an authority is limited to.
		for _, constraint := range []struct {
			name  string
			limit func(*x509.Certificate)
		}{
			{"permitted name that fits", func(t *x509.Certificate) { t.PermittedDNSDomains = []string{"lan"} }},
			{"permitted name that does not fit", func(t *x509.Certificate) { t.PermittedDNSDomains = []string{"example"} }},
			{"excluded name that fits", func(t *x509.Certificate) { t.ExcludedDNSDomains = []string{"n1.lan"} }},
			{"excluded name that does not fit", func(t *x509.Certificate) { t.ExcludedDNSDomains = []string{"example"} }},
			{"excluded address that fits", func(t *x509.Certificate) {
				t.ExcludedIPRanges = []*net.IPNet{{IP: net.IPv4(10, 0, 0, 0).To4(), Mask: net.CIDRMask(8, 32)}}
			}},
		} {
			above := root(with(authority("above"), constraint.limit), p256())
			note(constraint.name+end, of(above), above.issue(leaf))
			between := ca.issue(with(authority("between"), constraint.limit))
			note(constraint.name+", of an intermediate"+end, of(ca), between.issue(leaf), between)
		}
	}
}

// Floods: many intermediates of one name, and the one that is needed last.
func floods(ca *cert) {
	for _, isCA := range []bool{false, true} {
		leaf, end := member(), ""
		if isCA {
			leaf.IsCA, end = true, ", below them CA:TRUE"
		}
		needed := ca.issue(authority("between"))
		shown := of(needed.issue(leaf))
		for range 10 {
			shown = append(shown, root(authority("between"), p256()))
		}
		note("ten intermediates of one name, and the right one"+end, of(ca), append(slices.Clone(shown), needed)...)
		note("ten intermediates of one name, none of them right"+end, of(ca), shown...)
	}
}

func hosts() (all []host) {
	for _, names := range [][]string{
		{"n1.lan"}, {"*.lan"}, {"*.a.lan"}, {"*"}, {"n*.lan"}, {"N1.LAN"}, {"n1.*"}, {"n_1.lan"}, {"etcd.1"}, {"*.1"}, {"n1"}, {"1"}, {"n1.lan."},
		{"-n.lan"}, {""}, {".lan"}, {"*."}, {"a..lan"}, {"n1 .lan"}, {"10.0.0.1"}, {"=10.0.0.1"}, {"=::1"}, {"=::ffff:10.0.0.1"}, {"a", "*.lan"}, {},
	} {
		certificate := &x509.Certificate{}
		for _, name := range names {
			if len(name) > 0 && name[0] == '=' {
				certificate.IPAddresses = append(certificate.IPAddresses, net.ParseIP(name[1:]))
			} else {
				certificate.DNSNames = append(certificate.DNSNames, name)
			}
		}
		for _, called := range []string{
			"n1.lan", "N1.lan", "n1.lan.", "lan", "b.a.lan", "n_1.lan", "etcd.1", "n1", "1", "*", "*.lan", "-n.lan", ".lan", "a..lan", "n1 .lan",
			"10.0.0.1", "10.0.0.2", "::1", "[::1]", "::ffff:10.0.0.1", "n1.*", "",
		} {
			all = append(all, host{names, called, certificate.VerifyHostname(called) == nil})
		}
	}
	return all
}

func main() {
	ca := root(authority("authority"), p256())
	for _, part := range []func(*cert){forms, usages, signatures, extensions, times, chains, floods} {
		part(ca)
	}
	encoder := json.NewEncoder(os.Stdout)
	fmt.Printf("{\"now\": %d, \"certificates\": [\n", now.Unix())
	lines(encoder, certificates)
	fmt.Println("], \"kinds\": [")
	lines(encoder, kinds)
	fmt.Println("], \"hosts\": [")
	lines(encoder, hosts())
	fmt.Println("]}")
}

// One line each, so that changes can be read.
func lines[T any](encoder *json.Encoder, all []T) {
	for at, one := range all {
		if at > 0 {
			fmt.Print(",")
		}
		_ = encoder.Encode(one)
	}
}
