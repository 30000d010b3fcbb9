// Package gfs2 has all nodes write to one GFS2 on a shared disk while machines and daemons die, and then reads every file
// back: make lab RUN=gfs2. It also follows the example lvs-gfs2. It needs the package gfs2-utils.
package gfs2
