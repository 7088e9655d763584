---
# Deletes raftpi from a board that is no member any more, or from all boards. The data stays, unless
# you add -e raftpi_delete_data=true.
#   ansible-playbook uninstall.yml -e raftpi_board=pi3 [--check]     (or raftpi_board=all)
- name: Uninstall raftpi
  hosts: raftpi
  gather_facts: false
  environment: { RES_OPTIONS: "timeout:1", PYTHONSAFEPATH: "1" } # see site.yml
  become: true
  tasks:
    - name: Uninstall raftpi
      ansible.builtin.include_role:
        name: raftpi
        tasks_from: uninstall/uninstall
