package frozen

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	text "text/template"

	"systole/crm/control/catalog"
)

// This file computes the values that the frozen texts use besides the answers. It deliberately duplicates logic of
// today's templates, so that those can change. Its results must never change.

// values holds the answers and the derived values, by their names in the texts. A boolean is "yes" or "".
type values map[string]string

var functions = text.FuncMap{
	"split":     items,
	"words":     func(list string) string { return strings.Join(items(list), " ") },
	"host":      host,
	"mysql":     func(program string) bool { return strings.HasPrefix(path.Base(program), "mysql") },
	"id":        idPart,
	"uuid":      uuid,
	"members":   members,
	"places":    values.places,
	"instances": func(nodes string) int { return max(2, len(items(nodes))) },
	"private":   privatePatterns,
	"installer": func() string { return `(?i)/wp-admin/(install|setup-config)\.php(/|$)` },
}

func items(list string) []string {
	if list == "none" || list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

func union(lists ...string) string {
	var all []string
	for _, list := range lists {
		all = append(all, items(list)...)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}

func host(address string) string {
	if strings.Contains(address, ":") {
		return "[" + address + "]"
	}
	return address
}

func idPart(name string) string {
	return strings.NewReplacer("/", "-", "@", "-", "+", "_").Replace(strings.TrimPrefix(name, "/"))
}

func uuid(names ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(names, "\n")))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

type member struct{ Unit string }

func members(list string) (all []member) {
	for _, item := range items(list) {
		unit, _, _ := strings.Cut(item, "/")
		all = append(all, member{unit})
	}
	return all
}

type place struct{ Node, Address, NIC string }

// places returns the entries of machines= (each NODE/ADDRESS/NIC) for a comma-separated list of nodes.
func (v values) places(nodes string) (all []place) {
	for _, item := range items(v["machines"]) {
		if fields := strings.Split(item, "/"); slices.Contains(items(nodes), fields[0]) {
			all = append(all, place{fields[0], fields[1], fields[2]})
		}
	}
	return all
}

func privatePatterns(scripts string) []string {
	const assets = `\.css|\.js|\.png|\.jpg|\.jpeg|\.gif|\.svg|\.webp|\.avif|\.pdf`
	return []string{
		`(?i)\.(php|(pht|phtml?|phar|inc)\b)[^/]*$(?<!` + assets + `)(?-i)(?<!` + scripts + `)`,
		`(?i)/wp-config([^/]*[._][^/]*)?$(?<!` + assets + `)`,
		`(?i)/wp-content/uploads/.*\.(php|phtml|phar)$`,
		`(?i)(~|\.(bak|backup|old|orig|save|sw[op]|module|install|theme|twig|ini|env|wpress))$`,
		`(?i)\.(sql|mysql|dump|sqlite3?|db|log)([._-](\d+|txt|tar|t?gz|bz2|xz|zst|zip|7z|rar|wal))*$`,
		`(?i)/((backup|dump)[\d._-]*\.(zip|tar|tgz|tar\.\w+|gz)|error_log|auth\.json|composer\.(json|lock)|` +
			`config/.*\.ya?ml)$`,
		`(?i)/(id_(rsa|dsa|ecdsa|ed25519)|(server|private|ssl|tls)\.key|privkey\d*\.pem|(docker-)?compose[\w.-]*\.ya?ml)$`,
		`(?i)/wp-content/(updraft|ai1wm-backups|backups?(-[\w-]+)?)/.`,
	}
}

func yesIf(holds bool) string {
	if holds {
		return "yes"
	}
	return ""
}

// derive adds the values that the texts of a template need. The keys NAME_1 and NAME_2 have the two items of a list.
func (v values) derive(template catalog.Template) {
	v["template"], v["today"], v["noun"] = string(template), "TODAY", "site"
	v["group"] = cmp.Or(v["name"], "site")
	v["prefix"], v["attribute"] = "", string(template)
	if name := v["name"]; name != "" {
		v["prefix"] = name + "-"
		v["attribute"] += "-" + name
	}
	v["hostnames"] = cmp.Or(v["hostnames"], v["nodes"])
	for _, two := range []string{"nodes", "bmc", "mirror", "hostnames", "storage"} {
		v[two+"_1"], v[two+"_2"], _ = strings.Cut(v[two], ",")
	}
	v["fencing_by"] = "setup"
	if slices.Contains([]string{"ipmi", "watchdog", "configured", "none"}, v["fencing"]) {
		v["fencing_by"] = "template"
	}
	v["stores"] = yesIf(v["storage"] != "")
	v["stateless"] = yesIf(v["storage"] == "" && v["runs"] != "once")
	switch template {
	case catalog.VIPTemplate:
		v["clone"] = cmp.Or(v["clone"], "new")
		v["acceptance"] = ""
		v["checked"] = checkOf(v["check"], v["service"])
	case catalog.ServiceTemplate:
		v.deriveService()
	case catalog.LampTemplate:
		v.deriveLamp()
	}
}

// checkOf resolves check=auto: a well-known web server gets "alive", and any other unit "none".
func checkOf(check, unit string) string {
	switch {
	case check != "auto":
		return check
	case slices.Contains([]string{"nginx", "apache2", "httpd", "haproxy"}, strings.TrimSuffix(unit, ".service")):
		return "alive"
	}
	return "none"
}

func (v values) deriveStorage() {
	v["fstype"] = "ext4"
	switch storage := v["storage"]; {
	case strings.HasPrefix(storage, "shared:/"):
		v["storage_kind"] = "shared"
		v["device"] = "UUID=" + uuid(v["group"], v["nodes"], storage)
	case strings.HasPrefix(storage, "/"):
		minor, _ := strconv.Atoi(v["minor"])
		v["storage_kind"] = "disk"
		v["device"] = "/dev/drbd" + v["minor"]
		v["mirror_port"] = strconv.Itoa(7788 + minor)
	default:
		v["storage_kind"], v["fstype"] = "nfs", "nfs"
		v["device"] = storage
		v["mount_options"] = v["nfs_options"]
	}
}

func (v values) deriveService() {
	v.deriveStorage()
	v["noun"] = "service"
	v["mount"] = "/srv/systole/" + v["name"]
	v["exports_any"] = yesIf(v["exports"] != "none")
	// A directory inside another one needs no mount of its own.
	var outermost []string
	for _, dir := range items(union(v["dirs"], v["exports"])) {
		if !slices.ContainsFunc(outermost, func(outer string) bool { return strings.HasPrefix(dir, outer+"/") }) {
			outermost = append(outermost, dir)
		}
	}
	v["mounted"] = strings.Join(outermost, ",")
	v["last"], v["checked"] = "", "none"
	if all := members(v["members"]); all != nil && v["port"] != "none" {
		v["last"] = all[len(all)-1].Unit
		v["checked"] = checkOf(v["check"], v["last"])
	}
}

func (v values) deriveLamp() {
	v["scheme"], v["start"] = "http", "parallel"
	v["mount"], v["minor"], v["mount_options"] = "/srv/site", "0", "noatime,sync"
	v.deriveStorage()
	v["host"] = cmp.Or(v["host"], host(v["address"]))
	v["challenges"] = "/var/www/systole-acme"
	v["app_source"] = v["app"]
	v["docroot"], v["content"] = v["wordpress"], "/srv/site/wp-content"
	if v["app"] != "wordpress" {
		v["app"] = "own"
		v["docroot"] = path.Join("/srv/site/www", v["webroot"])
		v["content"] = v["docroot"] + "/wp-content"
	}
	v["web_files"] = "/etc/apache2 /etc/php/*/apache2"
	if v["web"] == "nginx" {
		v["web_files"], v["php_files"] = "/etc/nginx", "/etc/php/*/fpm /etc/systole/site/php-fpm.conf"
	}
	v["same_files"] = strings.TrimSpace(v["web_files"]+" "+v["php_files"]) +
		" /etc/systole/site/my.cnf /etc/letsencrypt/live /etc/letsencrypt/archive"
	if v["storage_kind"] == "disk" {
		v["same_files"] += " /etc/drbd.d/systole-site.res"
	}
	for _, role := range []string{"webs", "php", "directors"} {
		v[role] = cmp.Or(v[role], "none")
	}
	v["farm"] = yesIf(union(v["webs"], v["php"], v["directors"]) != "")
	if v["farm"] != "" {
		v.deriveFarm()
	}
}

func (v values) deriveFarm() {
	v["fresh"] = "actimeo=1,lookupcache=positive"
	if v["storage_kind"] == "nfs" {
		v["mount_options"] += "," + v["fresh"]
	}
	v["web_nodes"] = cmp.Or(union(v["webs"]), v["nodes"])
	if v["web"] == "nginx" {
		v["php_nodes"] = cmp.Or(union(v["php"]), v["web_nodes"])
	}
	v["mounters"] = union(v["web_nodes"], v["php_nodes"])
	v["php_clients"] = union(v["web_nodes"], v["nodes"])
	v["route_nodes"] = union(v["mounters"], v["directors"])
	v["usual_nic"] = v.places(v["nodes_1"])[0].NIC
	v["vip_nic"] = v["interface"]
	if slices.ContainsFunc(v.places(v["directors"]), func(p place) bool { return p.NIC != v["interface"] }) {
		v["vip_nic"] = "auto"
	}

	// The IPVS sync ID and the address at which the farm reaches the active machine ("share") are derived from a hash of the
	// virtual IP, so that two farms in one network differ.
	sum := sha256.Sum256([]byte(v["address"]))
	v["sync_id"] = fmt.Sprint(2 + sum[0]%250)
	share := netip.AddrFrom4([4]byte{169, 254, 32 + sum[1]%128, 1 + sum[2]%254})
	v["loopback"] = "127.0.0.1"
	if strings.Contains(v["address"], ":") {
		share = netip.AddrFrom16([16]byte{0xfd, sum[1], sum[2], sum[3], sum[4], sum[5], 15: 1})
		v["loopback"] = "::1"
	}
	v["share"] = cmp.Or(v["share_address"], share.String())
	v["share_bits"] = fmt.Sprint(share.BitLen())
	v["real_nodes"], v["fallback"] = v["web_nodes"], v["loopback"]
	if v["directors"] != "none" {
		v["real_nodes"], v["fallback"] = union(v["web_nodes"], v["nodes"]), v["share"]
	}
}
