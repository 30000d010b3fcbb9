# install.sh ROOT adds the owner's packages to the disk of a small machine, with the settings that Debian gives them.
cd "$1"
mount -o remount,size=1G var
mkdir -p etc/{cron.d,haproxy,pam.d,ssh,ssl/certs,systemd/system/timer.d} var/{backups,www,tmp,spool/cron/crontabs,lib/{apache2,haproxy},log/{apache2,mysql}}
install -d -m 1777 var/log/{jobs,shop} var/lib/php/sessions
ln -s /run/lock var/lock
cp -a /etc/{apache2,php,mysql,mime.types,login.defs} etc
rm -f etc/apache2/sites-enabled/* etc/apache2/mods-enabled/reqtimeout.* # the slow request lasts for a whole step
echo '#!/bin/sh' >etc/mysql/debian-start # it would check all tables at each start
echo "127.0.0.1 localhost $(cat etc/hostname)" >etc/hosts
printf '%s required pam_permit.so\n' auth account session >etc/pam.d/other # for cron; sshd does without PAM
pwconv --root "$1"
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
cat >etc/ssh/sshd_config <<END
HostKey /etc/ssh/ssh_host_ed25519_key
Subsystem sftp internal-sftp
Match Group sftponly
	ChrootDirectory %h
	ForceCommand internal-sftp
END

# Timers elapse only in the function pass_night, so that a seed does not depend on the time at which it runs.
printf '[Timer]\nRandomizedDelaySec=100y\n' >etc/systemd/system/timer.d/night.conf
echo '30 3 * * * root touch /run/night' >etc/cron.d/night
