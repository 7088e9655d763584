---
# Let all boards that still belong to the cluster forget the key and the address of the board that was
# removed (raftpi_selected_board).
- name: Collect information about the remaining boards
  ansible.builtin.import_tasks: survey/survey.yml
  vars:
    raftpi_release: none
  when: inventory_hostname != raftpi_selected_board.host

# The last step also gives clients the roles that the inventory has now.
- name: Take away the access that the inventory no longer gives
  when: inventory_hostname != raftpi_selected_board.host and raftpi_survey.is_installed
  vars:
    raftpi_stage: removal
  block:
    - name: Check the rights of keys
      ansible.builtin.import_tasks: check/rights.yml

    - name: Save which keys are removed
      ansible.builtin.import_tasks: install/save_inventory.yml
      vars:
        raftpi_given_settings: null # this playbook applies none

    - name: Take rights away
      ansible.builtin.import_tasks: access/install_rights.yml

    - name: Forget the key and the address
      ansible.builtin.import_tasks: access/publish_members.yml

- name: Write all changes to the SD card
  ansible.builtin.import_tasks: install/sync.yml

- name: Warn of boards that still trust the key
  ansible.builtin.debug:
    msg: >-
      WARNING: {{ raftpi_missed_hosts | join(', ') }} could not be changed, and may still trust the keys of
      {{ raftpi_selected_board.name }}. Run this playbook again when all boards can be reached
  vars:
    raftpi_missed_hosts: "{{ groups['raftpi'] | reject('in', ansible_play_hosts + [raftpi_selected_board.host]) | list }}"
  when: raftpi_missed_hosts != []
  run_once: true

- name: Print what is left to do
  ansible.builtin.debug:
    msg: >-
      {{ raftpi_selected_board.name }} {{ 'would be' if ansible_check_mode else 'is' }} removed from the cluster.
      {{ raftpi_left_to_do }}
  vars:
    raftpi_is_reached: "{{ raftpi_selected_board.host in ansible_play_hosts }}"
    raftpi_left_to_do: >-
      {{ 'Correct the inventory, and run this again' if raftpi_doubtful_hosts
      else 'Nothing is left to do: it is not in the inventory' if raftpi_selected_board.host == ''
      else 'Delete ' ~ raftpi_selected_board.host ~ ' from the inventory now' ~ (', or first run: make boards-uninstall raftpi_board='
      ~ raftpi_selected_board.name if raftpi_is_reached else '. The board could not be reached, so it may still run') }}
  run_once: true
