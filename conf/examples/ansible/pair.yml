# A virtual IP in front of nginx, on the two Debian machines of the inventory group "pair".
#
#   systole_package   the .deb file, on the control machine
#   systole_secret    from openssl rand -hex 32
#   virtual_ip        a free address in the machines' network
#
# The machines wait for each other, so do not use "serial" or --limit.
- name: Set up a Systole pair
  hosts: pair
  become: true
  any_errors_fatal: true
  vars:
    addresses: "{{ groups.pair | map('extract', hostvars, ['ansible_facts', 'default_ipv4', 'address']) | join(' ') }}"
  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ systole_package }}"
        dest: /var/cache/systole.deb
        mode: "0644"
      register: package

    - name: Install Systole and nginx
      ansible.builtin.command: apt-get install --yes /var/cache/systole.deb nginx
      environment:
        DEBIAN_FRONTEND: noninteractive
        LC_ALL: C.UTF-8
      register: install
      changed_when: "'Setting up' in install.stdout"

    - name: Form the cluster
      ansible.builtin.command:
        cmd: crm cluster form {{ addresses }} --timeout 2m
        stdin: "{{ systole_secret }}"
      no_log: true # Ansible would log the secret
      register: form
      changed_when: "'nothing changed' not in form.stdout"
      failed_when: false

    - name: Report why the cluster was not formed
      ansible.builtin.fail:
        msg: "{{ form.stderr }}"
      when: form.rc | default(0) != 0

    - name: Apply the template, or with --check only ask what would change
      ansible.builtin.command: >-
        crm template vip --apply --yes --output json {{ '--check' if ansible_check_mode else '' }}
        address={{ virtual_ip }} service=nginx
      when: not (ansible_check_mode and package.changed) # Systole may not be installed yet
      run_once: true # it works on both machines
      check_mode: false
      register: site
      failed_when: site.rc not in [0, 111]
      changed_when: site.rc == 111 or site.rc == 0 and (site.stdout | from_json).changed
