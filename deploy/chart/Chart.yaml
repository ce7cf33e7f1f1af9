apiVersion: v2
name: ticketing
description: A distributed lock server for ticket sales, with a waiting room
home: https://github.com/ticketing-go/ticketing
version: 1.23.0
appVersion: 1.23.0
