---
# The boards and their settings. `make boards` writes a short inventory.yml for you. Or copy this file
# to inventory.yml, and change the addresses and the user name. Then run `make boards` in the parent
# directory. docs/OPERATIONS.md has the other commands, and docs/OTHER_INSTALLATIONS.md those for
# plain Ansible.
raftpi:
  hosts:
    # A Pi 4 with a network cable. This name is also the name of the board in the cluster.
    pi4:
      # The address with which this computer reaches the board now.
      ansible_host: 192.168.1.11
      # The number of the board in the cluster. All numbers must be different. Never change them.
      raftpi_id: 1
      # A fixed address in the subnet of your router, with its prefix length. You need none if the
      # router assigns a fixed address to the board, or if ansible_host is a name like pi4.local.
      # raftpi_static_address: 192.168.1.11/24
      # The healthy board with the highest priority becomes the leader, also after a failure. Omit
      # this line if all boards are equally fast.
      raftpi_priority: 10
      # An LED strip on this board shows the whole cluster.
      # raftpi_strip: true

    # Two Pi Zero 2 W with Wi-Fi.
    zero1:
      ansible_host: 192.168.1.12
      raftpi_id: 2
      # raftpi_static_address: 192.168.1.12/24
    zero2:
      ansible_host: 192.168.1.13
      raftpi_id: 3
      # raftpi_static_address: 192.168.1.13/24
      # The status LED of this board has a common anode (the long leg goes to 3.3 V) and other pins.
      raftpi_lamp_settings:
        red: 5
        green: 6
        blue: 13
        common: anode

  vars:
    # Your user name and ssh key on the boards. Since 2026, `sudo` on Raspberry Pi OS asks for a
    # password by default. Then add --ask-become-pass to the commands above.
    ansible_user: pi
    # ansible_ssh_private_key_file: ~/.ssh/id_ed25519

    # Use wifi if at least one board has Wi-Fi: a silent leader is replaced after up to 3 s. Use
    # wired (0.3 s) if all boards have cables, and slow (6 s) for a bad network. To change it
    # later, edit it and run `make boards`.
    raftpi_timing: wifi

    # The router and the name server, for boards with a fixed address. Without these lines, a board
    # keeps those that it has.
    # raftpi_gateway: 192.168.1.1
    # raftpi_dns: [192.168.1.1]

    # The status LED: GPIO numbers (not pin numbers: GPIO 17, 27 and 22 are the pins 11, 13 and 15)
    # and its common leg, cathode or anode. This is for all boards without their own settings above.
    raftpi_lamp_settings:
      red: 17
      green: 27
      blue: 22
      common: cathode
    # For boards without an LED:
    # raftpi_lamp: false

    # The HTTP gateway on every board. Everybody needs a token for it: `make boards` creates the
    # first one. See docs/SECURITY.md#http-tokens.
    # raftpi_web: true
    # Open the gateway and its dashboard for phones, sensors and Prometheus, for example at
    # http://192.168.1.11:8000. Without HTTPS, others in your network can read tokens and values.
    # raftpi_web_listen: 0.0.0.0:8000

    # Every board saves a copy of all keys here each day, and keeps seven. "" turns that off.
    # raftpi_backup: /var/lib/raftpi-backup

    # A message when the cluster has a problem: see docs/MONITORING.md.
    # raftpi_notify_url: https://ntfy.sh/SECRET-TOPIC

    # Your services and jobs, each on one board at a time: see docs/SERVICES.md.
    # Files do not move, so mosquitto needs `persistence false`, or old messages return. It then
    # forgets its messages at each move. That page has the tasks for own.yml.
    # raftpi_one_board:
    #   mosquitto: {local_files: false, address: 192.168.1.50}
    # raftpi_own_tasks: own.yml

    # Users on the boards who may run `raftpi` without their own key. Their accounts must exist.
    raftpi_people: ["{{ ansible_user }}"]

    # Clients on other computers. Each creates its own key with `raftpi keys new anna.key`, which
    # prints the public part for this list. The key file is secret.
    raftpi_clients: []
    # raftpi_clients:
    #   - name: anna
    #     role: admin        # ordinary may not transfer leadership, change members or inject faults
    #     public: "…40 characters…"
    #   - name: attic
    #     role: limited      # only keys that begin with these prefixes
    #     write: ["sensors/attic/"]
    #     read: ["set-points/"]
    #     public: "…40 characters…"

    # docs/INVENTORY.md describes all other variables.
