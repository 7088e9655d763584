---
# Installs the service `dnsmasq`, with its leases as keys. It needs `dhcp_range` and `dhcp_router`.
# See examples/dhcp/README.md.
- name: Check that dnsmasq will run on one board only
  ansible.builtin.assert:
    that: raftpi_one_board.dnsmasq.address is defined
    fail_msg: Add the name `dnsmasq`, with an address, to raftpi_one_board, or delete this recipe in your tasks
    quiet: true

- name: Update the package lists, even if one source fails
  ansible.builtin.apt: {cache_valid_time: 86400}
  changed_when: false
  failed_when: false

- name: Install dnsmasq
  ansible.builtin.apt:
    name: [dnsmasq, bind9-dnsutils]

- name: Install the scripts that store the leases
  ansible.builtin.copy:
    src: "{{ playbook_dir }}/../examples/dhcp/{{ item }}"
    dest: /usr/local/lib/raftpi-dhcp/
    mode: "0755"
    directory_mode: "0755"
  loop: [leases.py, dhcp-script]

- name: Write the settings of dnsmasq
  ansible.builtin.copy:
    content: |
      dhcp-range={{ dhcp_range }}
      dhcp-authoritative
      # By default, both would be the board's own address.
      dhcp-option=option:router,{{ dhcp_router }}
      dhcp-option=option:dns-server,{{ raftpi_one_board.dnsmasq.address }}

      leasefile-ro
      script-on-renewal
      dhcp-script=/usr/local/lib/raftpi-dhcp/dhcp-script

      domain=home.arpa
      local=/home.arpa/
      domain-needed
      bogus-priv
      # Browsers would take their proxy from a device with this name.
      dhcp-name-match=set:reserved,wpad
      dhcp-name-match=set:reserved,wpad.*
      # Some devices call themselves so. Programs on others would take them for their own computer.
      dhcp-name-match=set:reserved,localhost
      dhcp-name-match=set:reserved,localhost.*
      dhcp-ignore-names=tag:reserved
      # /etc/hosts differs between the boards, and /etc/resolv.conf may name this server.
      no-hosts
      no-resolv
      server={{ dhcp_upstream | default(dhcp_router) }}
      {{ dhcp_more_settings | default }}
    dest: /etc/dnsmasq.d/dhcp.conf
    mode: "0644"
    validate: /usr/sbin/dnsmasq --test --conf-file=%s
  register: dhcp_settings

- name: Adapt the unit of dnsmasq
  ansible.builtin.copy:
    content: |
      # raftpi restarts the service when this line changes: {{ dhcp_settings.checksum | default }}
      [Service]
      # A script that a power cut has left empty would report that there are no leases.
      ExecStartPre=test -s /usr/local/lib/raftpi-dhcp/dhcp-script -a -s /usr/local/lib/raftpi-dhcp/leases.py
      # With resolvconf, Debian's commands would change the board's own name server at each move.
      ExecStartPost=
      ExecStop=
    dest: /etc/systemd/system/dnsmasq.service.d/leases.conf
    mode: "0644"
