---
# netplan makes its profiles anew at each boot, from files that may lack the address, or that a power
# cut has emptied. This copy is an ordinary file of NetworkManager, and is preferred from the next boot on.
- name: Keep the static address in a profile that does not belong to netplan
  ansible.builtin.shell: |
    set -e
    if nmcli connection show id "$COPY" >/dev/null 2>&1; then nmcli connection delete id "$COPY"; fi
    nmcli connection clone uuid "$PROFILE" "$COPY"
    nmcli connection modify id "$COPY" connection.interface-name "$DEVICE" connection.autoconnect-priority 100
    sync -f /etc/NetworkManager
  environment:
    PROFILE: "{{ raftpi_own_interface.uuid }}"
    DEVICE: "{{ raftpi_own_interface.name }}"
    COPY: raftpi-{{ raftpi_own_interface.name }}
  changed_when: true
  when: raftpi_own_interface | raftpi_lacks_copy(raftpi_nmcli_arguments)
