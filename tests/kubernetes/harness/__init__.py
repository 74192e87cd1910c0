"""What the steps use to install, observe and disturb releases."""
