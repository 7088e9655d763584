"""What the statuses of nodes mean: who leads, which colour an LED has, whether a cluster split."""
