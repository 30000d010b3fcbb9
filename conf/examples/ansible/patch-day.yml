# Upgrades and reboots the Debian machines of the inventory group "pair", one after the other.
#
# If a machine comes back broken, the other one refuses its standby or takes it back, and the play ends with the site up.
- name: Patch a Systole pair
  hosts: pair
  become: true
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Move the services away
      ansible.builtin.command: crm -w node standby --watch 30s
      changed_when: true

    - name: Upgrade the packages
      ansible.builtin.apt:
        update_cache: true
        upgrade: safe

    - name: Reboot
      ansible.builtin.reboot:
        reboot_timeout: 900
        test_command: crm cluster wait_for_startup

    - name: Bring the machine online, and wait for its data
      ansible.builtin.command: crm -w node online
      changed_when: true

- name: Check the result
  hosts: pair[0]
  become: true
  gather_facts: false
  tasks:
    - name: Check that the site is served, and would fail over
      ansible.builtin.command: crm health --check
      changed_when: false
      register: health
      until: health.rc == 0
      retries: 20
      delay: 10
