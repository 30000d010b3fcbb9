package template

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"systole/crm/service/inspect"
)

// This file plans the rules that lamp-pair's servers need where AppArmor confines them.

// lampRules are the rules by program. They name only what the site has in other places than a distribution.
func lampRules(v values) map[string][]string {
	database := []string{databaseFile.path + " r,", databaseDir + "{,.new}/{,**} rwk,", "/run/systole-site.* r,", "/var/log/mysql/error.log rw,"}
	if v["app_source"] == upstreamApp {
		database = append(database, "/run/systole-site.*/* rwk,")
	}
	code := v["docroot"] + "/{,**} r,"
	web := []string{code, "/srv/site/{,.htaccess} r,", "/srv/site/{www,wp-content,tls}/{,**} r,", ChallengeDir + "/{,**} r,"}
	if v.isFarm() {
		web = append(web, "/srv/site/acme/{,**} r,")
	}
	php := []string{
		code, "/srv/site/{www,wp-content,sessions,opcache}/{,**} rwk,", "/srv/site/.htaccess rwk,", "/srv/site/settings.php r,",
		"/etc/wordpress/* r,", "/run/systole-wordpress/* r,", "/run/mysqld/mysqld.sock rw,", "owner /tmp/** rwk,",
	}
	rules := map[string][]string{path.Base(v["database"]): database}
	if v["web"] == "apache" {
		rules["apache2"] = slices.Concat(web, php[1:])
		return rules
	}
	rules["nginx"] = append(web, "/run/php-site.sock rw,")
	rules["php-fpm"] = append(php, "/etc/systole/site/php-fpm.conf r,", "/run/php-site.{pid,sock} rwk,")
	return rules
}

func (p *planner) apparmor(m inspect.Machine) {
	inService := p.plan.Loaded && m.Answers != "" // its owner may have written other rules to the same effect
	for _, profile := range m.Profiles {
		has := func(rule string) bool { return slices.Contains(profile.Rules, rule) }
		missing := slices.DeleteFunc(slices.Clone(p.needs.apparmor[profile.Program]), has)
		switch {
		case len(missing) == 0:
		case profile.Local != "":
			v := p.values.with("profile", profile.File).with("local", profile.Local).with("rules", strings.Join(missing, "\n"))
			p.add(m, Step{What: "add AppArmor rules for the site's files to " + profile.Local, Script: v.render("apparmor.sh")})
		case !inService:
			p.refuse("on %s, the AppArmor profile %s includes no file for local rules; add these rules to it in %s, and reload it with apparmor_parser -r:\n    %s",
				m.Node, profile.Name, cmp.Or(profile.File, "a file in /etc/apparmor.d"), strings.Join(missing, "\n    "))
		}
	}
}
