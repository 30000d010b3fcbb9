package template

import (
	"systole/crm/cli/template/datastep"
)

// This file makes the steps of package datastep from a site's values.

var storageKinds = map[string]datastep.Kind{"disk": datastep.Mirrored, "shared": datastep.Shared, "nfs": datastep.NFS}

func (s side) storage() datastep.Storage {
	v := s.values
	storage := datastep.Storage{
		Kind: storageKinds[v["storage_kind"]], Source: s.name, Mount: v["mount"], Options: v["mount_options"],
		MarkFile: v["mark"], UUID: v["uuid"], BesideSBD: v["fencing"] == "sbd",
	}
	if storage.Kind == datastep.Mirrored {
		storage.DRBD = datastep.DRBD{Resource: v["group"], Minor: v.minor()}
	}
	return storage
}

func (s side) service() datastep.Service {
	v := s.values
	service := datastep.Service{
		Name: v["name"], Node: s.Node, Attribute: v["attribute"], Group: v["group"], Volume: v["prefix"] + "data",
		Storage: s.storage(),
	}
	if service.Storage.Kind == datastep.Mirrored {
		service.Disks = v["prefix"] + "disks"
	}
	return service
}

func (s side) joinMirrorAction() datastep.Action { return datastep.JoinMirror{Storage: s.storage()} }

func (s side) sealAction() datastep.Action { return datastep.Seal{Storage: s.storage()} }

func (s side) formatAction(bytes int64) datastep.Action {
	format := datastep.Format{Service: s.service()}
	if format.Service.Storage.Kind != datastep.NFS {
		format.SizeKiB = bytes >> 10
	}
	return format
}

// fillAction takes the size of the file system, which must fit on the peer's disk too.
func (s side) fillAction(peer side, bytes int64) datastep.Action {
	fill := datastep.Fill{Service: s.service(), Units: s.values.takenUnits(), Dirs: s.values.directories()}
	if fill.Service.Storage.Kind == datastep.Mirrored && peer.disk.Size < s.disk.Size {
		fill.ShrinkToKiB = bytes >> 10
	}
	return fill
}

func (s side) pauseAction(mounted []string) datastep.Action {
	return datastep.Pause{Service: s.service(), First: s.values.dirID(mounted[0]), Dirs: mounted}
}

func (s side) resumeAction(mounted []string) datastep.Action {
	var resume datastep.Resume
	for _, dir := range mounted {
		resume.Mounts = append(resume.Mounts, s.values.dirID(dir))
	}
	return resume
}

func (s side) copyInAction(dirs []string) datastep.Action {
	return datastep.CopyIn{Service: s.service(), Dirs: dirs}
}

func (s side) copyOutAction(dirs []string) datastep.Action {
	return datastep.CopyOut{Service: s.service(), Dirs: dirs}
}

func (s side) checkRoomAction(dirs []string) datastep.Action {
	return datastep.CheckRoom{Service: s.service(), Dirs: dirs}
}

func (s side) fetchAction() datastep.Action { return datastep.Fetch{Service: s.service()} }

func (s side) deleteAction(ids []string, by Return) datastep.Action {
	deletion := datastep.Delete{Service: s.service(), Resources: ids}
	if by == ByMount {
		deletion.KeepMounted = s.values.directories()
	}
	return deletion
}

func (s side) settleAction() datastep.Action {
	v := s.values
	settle := datastep.Settle{Service: s.service(), Units: v.takenUnits(), Dirs: v.directories()}
	for _, dir := range items(v["exports"]) {
		settle.Exports = append(settle.Exports, datastep.Export{
			Dir: dir, Clients: items(v["clients"]), Options: v["export_options"],
			FSID: uuidOf(v["name"], dir, "returned"),
		})
	}
	return settle
}

func (v values) layoutAction() datastep.Layout {
	layout := datastep.Layout{Dir: v["mount"], WebUser: v["web_user"], Server: datastep.MariaDB}
	if isMySQL(v["database"]) {
		layout.Server = datastep.MySQL
	}
	if v["app"] == ownApp {
		layout.Docroot = v["docroot"]
	} else {
		layout.Package = v["wordpress"]
	}
	if v["farm"] != "" {
		layout.FarmContent = v["content"]
	}
	return layout
}

func (v values) shareAction() datastep.Action {
	return datastep.Share{Dir: v["mount"], Content: v["content"]}
}

func (s side) createSiteAction() datastep.Action {
	v := s.values
	create := datastep.CreateSite{
		Storage: s.storage(), Layout: v.layoutAction(), Database: v["database"], Config: databaseFile.path,
	}
	if v["app_source"] == upstreamApp {
		create.Upstream = datastep.Upstream{
			Staged: Staging, Webroot: v["webroot"],
			Host: v["host"], Title: v["title"], Admin: v["admin"], AdminEmail: v["admin_email"],
		}
	}
	return create
}
