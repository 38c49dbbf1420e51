<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>ClaudeFS mirror</short>
  <description>A ClaudeFS mirror agent, for the agents of other sites.</description>
  <port protocol="tcp" port="9530"/>
</service>
